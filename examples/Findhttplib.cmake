# Finds cpp-httplib: its own CMake package first, else header and library as Debian ships them, compiled with all that
# the header can do. Defines httplib::httplib.
find_package(httplib QUIET CONFIG)
if(TARGET httplib::httplib)
  set(httplib_FOUND TRUE)
  return()
endif()

find_path(httplib_INCLUDE_DIR httplib.h)
find_library(httplib_LIBRARY NAMES cpp-httplib)
mark_as_advanced(httplib_INCLUDE_DIR httplib_LIBRARY)

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(httplib
  REQUIRED_VARS httplib_LIBRARY httplib_INCLUDE_DIR
  REASON_FAILURE_MESSAGE "Install it with: apt-get install libcpp-httplib-dev")

if(httplib_FOUND)
  find_package(OpenSSL QUIET)
  add_library(httplib::httplib UNKNOWN IMPORTED)
  # As the library was compiled: its classes depend on them.
  set_target_properties(httplib::httplib PROPERTIES
    IMPORTED_LOCATION "${httplib_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${httplib_INCLUDE_DIR}"
    INTERFACE_COMPILE_DEFINITIONS
      "CPPHTTPLIB_OPENSSL_SUPPORT;CPPHTTPLIB_ZLIB_SUPPORT;CPPHTTPLIB_BROTLI_SUPPORT"
    INTERFACE_LINK_LIBRARIES "OpenSSL::SSL")
endif()
