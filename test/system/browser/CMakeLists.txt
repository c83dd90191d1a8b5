# The dashboard in a real browser, and its modules by themselves: README.md. A test for each test function, so that
# ctest names what failed.
paxtor_program(paxtor-page-service SOURCES service.cpp LINK paxtor_actors)
paxtor_unoptimized(paxtor-page-service)
# The tests find it beside the program, as they do paxtor-bench. Only they need it.
set_target_properties(paxtor-page-service PROPERTIES EXCLUDE_FROM_ALL TRUE
                                                     RUNTIME_OUTPUT_DIRECTORY "$<TARGET_FILE_DIR:paxtor_program>")

set(here "${CMAKE_CURRENT_SOURCE_DIR}")
foreach(script IN ITEMS "${here}/page_test.py" "${here}/live_test.py" "${here}/guide_test.py")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${script}")
  file(STRINGS "${script}" lines REGEX "^class .*Test\\(|^    def test_")
  foreach(line IN LISTS lines)
    if(line MATCHES "^class ([A-Za-z]+)")
      set(class "${CMAKE_MATCH_1}")
    elseif(line MATCHES "def (test_([a-z0-9_]+))")
      string(REPLACE "_" " " name "${CMAKE_MATCH_2}")
      add_test(NAME "browser: ${name}"
               COMMAND "${script}" "$<TARGET_FILE:paxtor_program>" "${CMAKE_CURRENT_BINARY_DIR}/pictures"
                       "${class}.${CMAKE_MATCH_1}")
      set_tests_properties("browser: ${name}" PROPERTIES LABELS browser TIMEOUT 300 RUN_SERIAL TRUE)
    endif()
  endforeach()
endforeach()
if(PAXTOR_BUILD_EXAMPLES AND NOT PAXTOR_SANITIZE)
  add_test(NAME "examples: sales_report.sql" COMMAND python3 -B "${here}/report_test.py" $<TARGET_FILE:paxtor_program>)
  set_tests_properties("examples: sales_report.sql" PROPERTIES LABELS examples TIMEOUT 300)
endif()
add_test(NAME "browser: modules of the page" COMMAND node --test "${here}/modules_test.mjs")
set_tests_properties("browser: modules of the page" PROPERTIES LABELS browser TIMEOUT 60)
