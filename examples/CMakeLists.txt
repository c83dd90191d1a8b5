# The programs of README.md. Here a part of Paxtor's build; as installed, below share/doc, a project of its own.
cmake_minimum_required(VERSION 3.25)
project(paxtor_examples LANGUAGES CXX)
if(PROJECT_IS_TOP_LEVEL)
  find_package(paxtor 0.5 REQUIRED)
endif()

function(paxtor_example name)
  add_executable(example-${name} ${name}.cpp)
  set_target_properties(example-${name} PROPERTIES OUTPUT_NAME ${name})
  target_link_libraries(example-${name} PRIVATE paxtor::paxtor ${ARGN})
  if(NOT PROJECT_IS_TOP_LEVEL)
    # Not precompiled: what an example does not include, a user who copies it misses.
    target_link_libraries(example-${name} PRIVATE paxtor_options)
    paxtor_quickly_compiled(example-${name})
  endif()
endfunction()

set(examples quickstart carts election lock_in_behavior named_counter pool shop ten_printers tour)
# CAF 1.x writes typed actors in another way.
if(CAF_VERSION VERSION_LESS 1)
  list(APPEND examples typed_singleton)
else()
  list(APPEND examples typed_singleton_caf1)
  # It uses nothing that CAF 1.x deprecates, so it shows that Paxtor's headers cause no such warning.
  set_source_files_properties(typed_singleton_caf1.cpp PROPERTIES COMPILE_OPTIONS -Werror=deprecated-declarations)
endif()
foreach(name ${examples})
  paxtor_example(${name})
  if(PAXTOR_BUILD_TESTS)
    add_test(NAME "examples: ${name}" COMMAND example-${name})
    if(name STREQUAL "shop")
      add_test(NAME "examples: ${name} --help" COMMAND example-${name} --help)
    endif()
  endif()
endforeach()

# These examples test a service with doctest, which Paxtor's test kit does not need.
find_package(doctest QUIET)
if(doctest_FOUND)
  foreach(name IN ITEMS account_test deploy_test service_test ticket_shop_test transfer)
    paxtor_example(${name} doctest::doctest)
    if(PAXTOR_BUILD_TESTS)
      add_test(NAME "examples: ${name}" COMMAND example-${name})
    endif()
  endforeach()
else()
  message(STATUS "The examples that are tests are left out: they need doctest (doctest-dev)")
endif()

# They need a cluster: the tests of the manual run them.
paxtor_example(counter)
paxtor_example(account)
paxtor_example(ticket_shop)

paxtor_example(tickets)
if(PAXTOR_BUILD_TESTS)
  add_test(NAME "examples: tickets" COMMAND example-tickets --paxtor.alone)
endif()

# These examples serve HTTP with cpp-httplib, which Paxtor does not need.
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}")
if(PAXTOR_BUILD_TESTS)
  find_package(httplib MODULE REQUIRED)
else()
  find_package(httplib MODULE QUIET)
endif()
if(httplib_FOUND)
  paxtor_example(http_counter httplib::httplib)
  paxtor_example(seat_map httplib::httplib)
else()
  message(STATUS "The examples http_counter and seat_map are left out: they need cpp-httplib (libcpp-httplib-dev)")
endif()
if(PAXTOR_BUILD_TESTS)
  add_executable(example-http_counter_test http_counter_test.cpp)
  target_link_libraries(example-http_counter_test PRIVATE httplib::httplib nlohmann_json::nlohmann_json
                                                          Threads::Threads paxtor_options)
  paxtor_quickly_compiled(example-http_counter_test)
  add_test(NAME "examples: http_counter under load"
           COMMAND example-http_counter_test $<TARGET_FILE:example-http_counter>)
  # The first reads the variable, and the second overrides it in code.
  add_test(NAME "examples: PAXTOR_VOTERS is read" COMMAND example-quickstart)
  add_test(NAME "examples: PAXTOR_VOTERS is overridden" COMMAND example-named_counter)
  set_tests_properties("examples: PAXTOR_VOTERS is read" PROPERTIES
                       ENVIRONMENT PAXTOR_VOTERS=nonsense PASS_REGULAR_EXPRESSION "PAXTOR_VOTERS: .*nonsense")
  set_tests_properties("examples: PAXTOR_VOTERS is overridden" PROPERTIES
                       ENVIRONMENT PAXTOR_VOTERS=b=127.0.0.1:0 PASS_REGULAR_EXPRESSION "PAXTOR_VOTERS is ignored")
  add_test(NAME "examples: a misspelt variable is named" COMMAND example-quickstart)
  set_tests_properties("examples: a misspelt variable is named" PROPERTIES
                       ENVIRONMENT PAXTOR_VOTER=x PASS_REGULAR_EXPRESSION "did you mean PAXTOR_VOTERS")
  get_property(tests DIRECTORY PROPERTY TESTS)
  set_tests_properties(${tests} PROPERTIES LABELS examples TIMEOUT 120)
endif()
