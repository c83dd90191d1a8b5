# The programs of README.md. Here a part of Paxtor's build; as installed, below share/doc, a project of its own.
cmake_minimum_required(VERSION 3.25)
project(paxtor_examples LANGUAGES CXX)
if(PROJECT_IS_TOP_LEVEL)
  find_package(paxtor 0.10 REQUIRED)
endif()

function(paxtor_example name)
  add_executable(example-${name} ${name}.cpp)
  set_target_properties(example-${name} PROPERTIES OUTPUT_NAME ${name})
  target_link_libraries(example-${name} PRIVATE paxtor::paxtor ${ARGN})
  if(NOT PROJECT_IS_TOP_LEVEL)
    # Not precompiled: what an example does not include, a user who copies it misses.
    target_link_libraries(example-${name} PRIVATE paxtor_options)
    paxtor_unoptimized(example-${name})
  endif()
endfunction()

foreach(name IN ITEMS quickstart counter tickets carts supervisor pool election durable_counter invoice account
                      ticket_shop)
  paxtor_example(${name})
endforeach()
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  paxtor_example(service_caf1)
  if(TARGET CAF::net)
    paxtor_example(auction_caf1 CAF::net)
  endif()
  if(PAXTOR_BUILD_TESTS)
    # Users copy these first.
    set_source_files_properties(counter.cpp durable_counter.cpp service_caf1.cpp
                                PROPERTIES COMPILE_OPTIONS -Werror=deprecated-declarations)
  endif()
endif()

# It needs no CAF.
if(TARGET paxtor::mutex AND NOT paxtor_not_pic)
  add_executable(example-mutex_election mutex_election.cpp)
  set_target_properties(example-mutex_election PROPERTIES OUTPUT_NAME mutex_election)
  target_link_libraries(example-mutex_election PRIVATE paxtor::mutex $<TARGET_NAME_IF_EXISTS:paxtor_options>)
endif()

# These test a service with doctest, which Paxtor's test kit does not need.
find_package(doctest QUIET)
if(doctest_FOUND)
  foreach(name IN ITEMS invoice_test account_test transfer ticket_shop_test)
    paxtor_example(${name} doctest::doctest)
  endforeach()
else()
  message(STATUS "The examples that are tests are left out: they need doctest (doctest-dev)")
endif()

# These serve HTTP with cpp-httplib, which Paxtor does not need.
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}")
find_package(httplib MODULE QUIET)
if(httplib_FOUND)
  paxtor_example(http_counter httplib::httplib)
  paxtor_example(seat_map httplib::httplib)
  if(doctest_FOUND)
    paxtor_example(otlp_exporter_test httplib::httplib doctest::doctest)
  endif()
else()
  message(STATUS "The examples http_counter, seat_map and otlp_exporter_test are left out: they need cpp-httplib "
                 "(libcpp-httplib-dev)")
endif()
