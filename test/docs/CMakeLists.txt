# Tests of the manual: see README.md.
if(NOT PAXTOR_BUILD_TOOLS OR NOT PAXTOR_BUILD_EXAMPLES OR PAXTOR_SANITIZE)
  return()
endif()

set(reference "${CMAKE_CURRENT_SOURCE_DIR}/reference.py" "${PROJECT_SOURCE_DIR}" $<TARGET_FILE:paxtor_program>)
add_test(NAME "docs: the reference pages match the code" COMMAND ${reference})
add_test(NAME "docs: wrong statements in the reference pages are found" COMMAND ${reference} --selftest)

set(messages "${CMAKE_CURRENT_SOURCE_DIR}/messages.py" "${PROJECT_SOURCE_DIR}")
add_test(NAME "docs: the messages on the troubleshooting page are in the source" COMMAND ${messages})
add_test(NAME "docs: a message that is not in the source is found" COMMAND ${messages} --selftest)

foreach(page IN ITEMS start.md operate/backup.md operate/recovery.md operate/security.md operate/undo.md
                     operate/maintenance.md operate/saved-state.md guide/calls.md guide/follow.md guide/shell.md
                     operate/scale.md guide/core.md guide/traces.md guide/waiting.md)
  add_test(NAME "docs: the commands of ${page} work"
           COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_page.py" "${PROJECT_SOURCE_DIR}/docs/${page}"
                   $<TARGET_FILE_DIR:paxtor_program> "${PROJECT_BINARY_DIR}/examples")
endforeach()
add_test(NAME "docs: the program of guide/state.md loses no deposit"
         COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_page.py" "${CMAKE_CURRENT_SOURCE_DIR}/deposit.md"
                 $<TARGET_FILE_DIR:paxtor_program> "${PROJECT_BINARY_DIR}/examples")
add_test(NAME "docs: the program of guide/workflows.md sells no seat twice"
         COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_page.py" "${CMAKE_CURRENT_SOURCE_DIR}/seats.md"
                 $<TARGET_FILE_DIR:paxtor_program> "${PROJECT_BINARY_DIR}/examples")

add_executable(paxtor-drill-bank bank/bank.cpp)
target_link_libraries(paxtor-drill-bank PRIVATE paxtor::paxtor paxtor_options)
paxtor_unoptimized(paxtor-drill-bank)
set(name "docs: undo, repair and recovery leave a busy bank whole")
add_test(NAME "${name}" COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/bank/drill.py"
                                $<TARGET_FILE:paxtor_program> $<TARGET_FILE:paxtor-drill-bank>)
set_tests_properties("${name}" PROPERTIES SKIP_REGULAR_EXPRESSION "^drill: skipped: ")

# Debian's Python, which has the package python3-yaml.
add_test(NAME "docs: the voters' manifest does what the manual asks"
         COMMAND /usr/bin/python3 -B "${PROJECT_SOURCE_DIR}/test/system/deploy/manifest_test.py")

get_property(tests DIRECTORY PROPERTY TESTS)
set_tests_properties(${tests} PROPERTIES LABELS docs TIMEOUT 300)
# Real processes for ./tools/check.
foreach(page IN ITEMS start.md operate/backup.md operate/security.md)
  set_property(TEST "docs: the commands of ${page} work" APPEND PROPERTY LABELS quick)
endforeach()

set(name "docs: a common mistake gives one compile error that says what to add")
add_test(NAME "${name}" COMMAND_EXPAND_LISTS
         COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/mistakes.py" "${CMAKE_CXX_COMPILER}"
                 "$<TARGET_PROPERTY:paxtor_actors,INCLUDE_DIRECTORIES>")
set_tests_properties("${name}" PROPERTIES LABELS docs TIMEOUT 600)
