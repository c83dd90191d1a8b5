# Fits the build into the machine's memory: docs/internals/building.md.

# The machine's memory in MiB, or its container's limit if that is lower.
function(paxtor_memory_of_machine result)
  cmake_host_system_information(RESULT mib QUERY TOTAL_PHYSICAL_MEMORY)
  foreach(file IN ITEMS /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes)
    if(EXISTS "${file}")
      file(STRINGS "${file}" bytes REGEX "^[0-9]+$")
      if(bytes)
        math(EXPR limit "${bytes} >> 20")
        if(limit LESS mib)
          set(mib ${limit})
        endif()
      endif()
    endif()
  endforeach()
  set(${result} ${mib} PARENT_SCOPE)
endfunction()

set(PAXTOR_BUILD_MEMORY "" CACHE STRING "MiB that the compilers may use together; empty: the machine's, less 1024")
set(paxtor_memory "${PAXTOR_BUILD_MEMORY}")
if(paxtor_memory STREQUAL "")
  paxtor_memory_of_machine(paxtor_memory)
  math(EXPR paxtor_memory "${paxtor_memory} - 1024")
elseif(NOT paxtor_memory MATCHES "^[0-9]+$")
  message(FATAL_ERROR "PAXTOR_BUILD_MEMORY is '${paxtor_memory}': give a number of MiB, such as 8192")
endif()

# What one compiler needs for the largest target. Debug information and sanitizers add to it.
set(paxtor_compiler_memory 5632)
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT PAXTOR_SANITIZE)
  set(paxtor_compiler_memory 4608)
endif()
# Sources in one unit; 0 for all of a target.
set(paxtor_unit_size 0)
if(NOT PAXTOR_UNITY OR paxtor_memory LESS paxtor_compiler_memory)
  set(paxtor_compiler_memory 1536)
  set(paxtor_unit_size 8)
endif()

math(EXPR paxtor_compilers "${paxtor_memory} / ${paxtor_compiler_memory}")
if(paxtor_compilers LESS 1)
  set(paxtor_compilers 1)
endif()
# Only Ninja has pools. A project that has Paxtor as a part may have chosen one already.
if(NOT CMAKE_JOB_POOL_COMPILE AND NOT CMAKE_JOB_POOLS)
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS paxtor_compilers=${paxtor_compilers})
  set(CMAKE_JOB_POOL_COMPILE paxtor_compilers)
endif()
