# The programs paxtor-demo and paxtor-bench, which `paxtor demo` and `paxtor bench` become; and clusters of child
# processes, which tests use as well. ./tools/demo builds the first cold, so it has only what a demonstration needs.
# test/CMakeLists.txt builds the measurements with google-benchmark.
find_package(CLI11 REQUIRED)

file(GLOB processes CONFIGURE_DEPENDS ../processes/*.cpp)
add_library(paxtor_processes STATIC ${processes})
target_link_libraries(paxtor_processes PUBLIC paxtor_tools PRIVATE paxtor_options)
paxtor_precompiled(paxtor_processes CAF)
paxtor_unity(paxtor_processes)
paxtor_quickly_compiled(paxtor_processes)

file(GLOB demo CONFIGURE_DEPENDS ../demo/*.cpp)
file(GLOB bench CONFIGURE_DEPENDS *.cpp)
list(FILTER bench EXCLUDE REGEX "_bench\\.cpp$")
# `paxtor-bench node`
list(APPEND bench ../../tools/node_command.cpp ../../tools/query.cpp ../../tools/terminal.cpp)
foreach(name IN ITEMS demo bench)
  paxtor_program(paxtor-${name} SOURCES ${${name}} LINK paxtor_processes)
  target_compile_definitions(paxtor-${name} PRIVATE PAXTOR_VERSION="${PROJECT_VERSION}")
  # Beside paxtor, which looks for it there; and nodes look for their guardian.
  set_target_properties(paxtor-${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:paxtor_program>")
  add_dependencies(paxtor-${name} paxtor_guardian_program)
endforeach()
paxtor_quickly_compiled(paxtor-demo)
