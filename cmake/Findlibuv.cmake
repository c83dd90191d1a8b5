# Finds libuv: its own CMake package first, else header and library as Debian ships them. Defines libuv::uv.
find_package(libuv QUIET CONFIG)
if(TARGET libuv::uv_a AND NOT TARGET libuv::uv)
  add_library(libuv::uv INTERFACE IMPORTED)
  target_link_libraries(libuv::uv INTERFACE libuv::uv_a)
endif()
if(TARGET libuv::uv)
  set(libuv_FOUND TRUE)
  return()
endif()

find_path(libuv_INCLUDE_DIR uv.h)
find_library(libuv_LIBRARY NAMES uv)
mark_as_advanced(libuv_INCLUDE_DIR libuv_LIBRARY)

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(libuv
  REQUIRED_VARS libuv_LIBRARY libuv_INCLUDE_DIR
  REASON_FAILURE_MESSAGE "Install it with: apt-get install libuv1-dev")

if(libuv_FOUND)
  add_library(libuv::uv UNKNOWN IMPORTED)
  set_target_properties(libuv::uv PROPERTIES
    IMPORTED_LOCATION "${libuv_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${libuv_INCLUDE_DIR}")
endif()
