# Builds the programs that the guides quote, and runs them and the examples.
set(programs shop tour deploy_test guides_test locks_test moves_test service_test waiting_test)
# It drops the handle of an always-on singleton, as the guide does.
set_source_files_properties(guides_test.cpp PROPERTIES COMPILE_OPTIONS -Werror=unused-result)
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  list(APPEND programs typed_singleton_caf1)
  # It uses nothing that CAF 1.x deprecates, so it shows that Paxtor's headers cause no such warning.
  set_source_files_properties(typed_singleton_caf1.cpp PROPERTIES COMPILE_OPTIONS -Werror=deprecated-declarations)
endif()
foreach(name IN LISTS programs)
  # As a user builds it: no precompiled header hides a missing include.
  add_executable(example-${name} ${name}.cpp)
  target_link_libraries(example-${name} PRIVATE paxtor::paxtor doctest::doctest paxtor_options)
  paxtor_unoptimized(example-${name})
endforeach()

# The other examples need a cluster: the commands of the manual's pages run them.
foreach(name IN LISTS programs ITEMS quickstart carts supervisor pool election invoice_test account_test
                                     transfer ticket_shop_test otlp_exporter_test)
  add_test(NAME "examples: ${name}" COMMAND example-${name})
endforeach()
add_test(NAME "examples: shop --help" COMMAND example-shop --help)
add_test(NAME "examples: tickets" COMMAND example-tickets --paxtor.alone)
add_test(NAME "examples: invoice"
         COMMAND bash -c [[grep -q 'reminding ann@example.org' <(exec "$0" --paxtor.alone --paxtor.memory) && kill $!]]
                 $<TARGET_FILE:example-invoice>)
if(TARGET example-service_caf1)
  add_test(NAME "examples: service_caf1"
           COMMAND bash -c [[grep -q 'reading 2 with fencing token [1-9]' <(exec "$0" --paxtor.alone) && kill $!]]
                   $<TARGET_FILE:example-service_caf1>)
endif()
if(TARGET example-auction_caf1 AND PAXTOR_BUILD_TOOLS)
  add_test(NAME "examples: auction_caf1"
           COMMAND python3 -B "${CMAKE_CURRENT_SOURCE_DIR}/auction_test.py" $<TARGET_FILE:paxtor_program>
                   $<TARGET_FILE:example-auction_caf1>)
endif()

add_executable(example-http_counter_test http_counter_test.cpp)
target_link_libraries(example-http_counter_test PRIVATE httplib::httplib nlohmann_json::nlohmann_json
                                                        Threads::Threads paxtor_options)
paxtor_unoptimized(example-http_counter_test)
add_test(NAME "examples: http_counter under load" COMMAND example-http_counter_test $<TARGET_FILE:example-http_counter>)

# The first reads the variable, and the second overrides it in code.
add_test(NAME "examples: PAXTOR_VOTERS is read" COMMAND example-quickstart)
add_test(NAME "examples: PAXTOR_VOTERS is overridden" COMMAND example-pool)
set_tests_properties("examples: PAXTOR_VOTERS is read" PROPERTIES
                     ENVIRONMENT PAXTOR_VOTERS=nonsense PASS_REGULAR_EXPRESSION "PAXTOR_VOTERS: .*nonsense")
set_tests_properties("examples: PAXTOR_VOTERS is overridden" PROPERTIES
                     ENVIRONMENT PAXTOR_VOTERS=b=127.0.0.1:0 PASS_REGULAR_EXPRESSION "PAXTOR_VOTERS is ignored")
add_test(NAME "examples: a misspelt variable is named" COMMAND example-quickstart)
set_tests_properties("examples: a misspelt variable is named" PROPERTIES
                     ENVIRONMENT PAXTOR_VOTER=x PASS_REGULAR_EXPRESSION "did you mean PAXTOR_VOTERS")

get_property(tests DIRECTORY PROPERTY TESTS)
set_tests_properties(${tests} PROPERTIES LABELS examples TIMEOUT 120)
