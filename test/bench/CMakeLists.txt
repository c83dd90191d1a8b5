# The program paxtor-bench, which `paxtor demo` and `paxtor bench` run; and clusters of child processes, which tests use
# as well. test/CMakeLists.txt builds the measurements with google-benchmark.
find_package(CLI11 REQUIRED)

file(GLOB bench CONFIGURE_DEPENDS *.cpp demo/*.cpp)
list(FILTER bench EXCLUDE REGEX "_bench\\.cpp$")
# `paxtor-bench node`
list(APPEND bench ../../tools/commands/node_command.cpp ../../tools/cli/query.cpp ../../tools/cli/terminal.cpp)

# ./tools/demo waits for all this. What no test links is compiled with the program, whose templates it shares.
file(GLOB processes CONFIGURE_DEPENDS ../support/processes/*.cpp)
set(nodes ${processes})
list(FILTER nodes INCLUDE REGEX "/(actor_types|demo_node_command|held_locks|test_cluster)\\.cpp$")
list(REMOVE_ITEM processes ${nodes})
add_library(paxtor_processes STATIC ${processes})
target_link_libraries(paxtor_processes PUBLIC paxtor_tools PRIVATE paxtor_options)
paxtor_precompiled(paxtor_processes CAF)
paxtor_unity(paxtor_processes)
paxtor_quickly_compiled(paxtor_processes)

paxtor_program(paxtor-bench SOURCES ${bench} ${nodes} LINK paxtor_processes SQLite::SQLite3)
paxtor_quickly_compiled(paxtor-bench)
target_compile_definitions(paxtor-bench PRIVATE PAXTOR_VERSION="${PROJECT_VERSION}")
# Beside paxtor, which looks for it there; and nodes look for their guardian.
set_target_properties(paxtor-bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:paxtor_program>")
add_dependencies(paxtor-bench paxtor_guardian_program)
