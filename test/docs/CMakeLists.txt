# Tests of the manual: see README.md.
if(NOT PAXTOR_BUILD_TOOLS OR NOT PAXTOR_BUILD_EXAMPLES OR PAXTOR_SANITIZE)
  return()
endif()

foreach(page IN ITEMS start.md operate/recovery.md)
  add_test(NAME "docs: the commands of ${page} work"
           COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run_page.py" "${PROJECT_SOURCE_DIR}/docs/${page}"
                   $<TARGET_FILE_DIR:paxtor_program> "${PROJECT_BINARY_DIR}/examples")
endforeach()

get_property(tests DIRECTORY PROPERTY TESTS)
set_tests_properties(${tests} PROPERTIES LABELS docs TIMEOUT 300)
