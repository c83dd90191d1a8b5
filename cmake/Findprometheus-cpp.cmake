# Finds the core of prometheus-cpp: headers and library first, for the CMake package that Debian ships wants the
# libraries of its server too. Defines prometheus-cpp::core.
if(TARGET prometheus-cpp::core)
  set(prometheus-cpp_FOUND TRUE)
  return()
endif()
find_path(prometheus-cpp_INCLUDE_DIR prometheus/text_serializer.h)
find_library(prometheus-cpp_LIBRARY NAMES prometheus-cpp-core)
mark_as_advanced(prometheus-cpp_INCLUDE_DIR prometheus-cpp_LIBRARY)
if(NOT prometheus-cpp_LIBRARY)
  find_package(prometheus-cpp QUIET CONFIG)
  if(TARGET prometheus-cpp::core)
    set(prometheus-cpp_FOUND TRUE)
    return()
  endif()
endif()

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(prometheus-cpp
  REQUIRED_VARS prometheus-cpp_LIBRARY prometheus-cpp_INCLUDE_DIR
  REASON_FAILURE_MESSAGE "Install it with: apt-get install prometheus-cpp-dev")

if(prometheus-cpp_FOUND)
  find_package(Threads REQUIRED)
  add_library(prometheus-cpp::core UNKNOWN IMPORTED)
  set_target_properties(prometheus-cpp::core PROPERTIES
    IMPORTED_LOCATION "${prometheus-cpp_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${prometheus-cpp_INCLUDE_DIR}"
    INTERFACE_LINK_LIBRARIES Threads::Threads)
endif()
