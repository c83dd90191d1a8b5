# Names a compiler or a C library that is too old, before the build fails with errors of its own.
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 11)
   OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16))
  message(FATAL_ERROR "Paxtor needs GCC 11 or Clang 16, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} "
                      "${CMAKE_CXX_COMPILER_VERSION}. Name a newer one in CXX, and remove ${CMAKE_BINARY_DIR}.")
endif()

# For posix_spawn_file_actions_addclosefrom_np. The source gives no warning, whatever flags a user's project has.
include(CheckCXXSourceCompiles)
check_cxx_source_compiles([[
#include <features.h>
#if !__GLIBC_PREREQ(2, 34)
#error
#endif
int main() {}
]] PAXTOR_HAS_GLIBC_2_34)
if(NOT PAXTOR_HAS_GLIBC_2_34)
  unset(PAXTOR_HAS_GLIBC_2_34 CACHE)
  message(FATAL_ERROR "Paxtor needs glibc 2.34, but this C library is older, or another one. Build on Debian 12 "
                      "or later, or in such a container.")
endif()
