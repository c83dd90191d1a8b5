# The program paxtor-bench, which `paxtor demo` and `paxtor bench` run; paxtor-demo, which ./tools/demo runs; and
# clusters of child processes, which tests use as well.

function(paxtor_process_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  target_link_libraries(${name} PUBLIC ${ARG_LINK} PRIVATE paxtor_options)
  paxtor_precompiled(${name} CAF)
  paxtor_unity(${name})
  paxtor_quickly_compiled(${name})
endfunction()

function(paxtor_process_program name)
  paxtor_program(${name} ${ARGN})
  paxtor_quickly_compiled(${name})
  target_compile_definitions(${name} PRIVATE PAXTOR_VERSION="${PROJECT_VERSION}")
  # Beside paxtor, which looks for it there; and nodes look for their guardian.
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:paxtor_program>")
  add_dependencies(${name} paxtor_guardian_program)
endfunction()

file(GLOB processes CONFIGURE_DEPENDS ../support/processes/*.cpp)

# ./tools/demo waits for this, so it has only what the demo shows.
set(demo ${processes})
list(FILTER demo INCLUDE
     REGEX "/(demo_node_command|durable_counter|launcher|process|temporary_dir|test_cluster)\\.cpp$")
paxtor_process_library(paxtor_demo SOURCES ${demo} demo/demo.cpp demo/screen.cpp LINK paxtor_tools)
paxtor_process_program(paxtor-demo SOURCES demo/main.cpp LINK paxtor_demo)

# What no test links is compiled with the program, whose templates it shares.
set(nodes ${processes})
list(FILTER nodes INCLUDE REGEX "/(actor_types|held_locks|test_orders)\\.cpp$")
list(REMOVE_ITEM processes ${demo} ${nodes})
paxtor_process_library(paxtor_processes SOURCES ${processes} LINK paxtor_demo paxtor_testing ${CMAKE_DL_LIBS})

file(GLOB bench CONFIGURE_DEPENDS *.cpp)
list(FILTER bench EXCLUDE REGEX "_bench\\.cpp$")
# `paxtor-bench node`
list(APPEND bench ../../tools/commands/node_command.cpp ../../tools/cli/query.cpp ../../tools/cli/terminal.cpp)
paxtor_process_program(paxtor-bench SOURCES ${bench} ${nodes} LINK paxtor_processes paxtor::sqlite)

paxtor_program(paxtor-clients-bench SOURCES clients_bench.cpp LINK paxtor_tools)
paxtor_program(paxtor-churn-bench SOURCES churn_bench.cpp LINK paxtor_tools)
paxtor_program(paxtor-threads-bench SOURCES threads_bench.cpp LINK paxtor::mutex paxtor_actors)
add_dependencies(paxtor-threads-bench paxtor_program) # for threads.py
set_target_properties(paxtor-clients-bench paxtor-churn-bench paxtor-threads-bench
                      PROPERTIES EXCLUDE_FROM_ALL ON RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test")
