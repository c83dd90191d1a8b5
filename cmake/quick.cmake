# The toolchain of the preset quick: Clang if a recent one works here, because it compiles faster than GCC. Otherwise
# the system's compiler. A compiler that the user names comes first.
function(paxtor_validate_clang result compiler)
  set(probe "${CMAKE_BINARY_DIR}/CMakeFiles/clang_probe")
  # Clang uses the library of the newest GCC, which may be incomplete or too new for it.
  file(WRITE "${probe}.cpp" "#include <chrono>\nstatic_assert(__clang_major__ >= 19);\nint main() {}\n")
  execute_process(COMMAND "${compiler}" -std=c++20 "${probe}.cpp" -o "${probe}"
                  RESULT_VARIABLE status OUTPUT_QUIET ERROR_QUIET)
  if(NOT status EQUAL 0)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

get_property(paxtor_in_try_compile GLOBAL PROPERTY IN_TRY_COMPILE)
if(NOT paxtor_in_try_compile AND NOT CMAKE_CXX_COMPILER AND "$ENV{CXX}" STREQUAL "")
  find_program(paxtor_clang NAMES clang++-19 clang++ VALIDATOR paxtor_validate_clang NO_CACHE)
  if(paxtor_clang)
    set(CMAKE_CXX_COMPILER "${paxtor_clang}" CACHE FILEPATH "The C++ compiler")
  endif()
endif()
