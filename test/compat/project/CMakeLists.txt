# What a user's project could say to release 19d7842. It is only configured.
cmake_minimum_required(VERSION 3.25)
project(earlier LANGUAGES CXX)

find_package(paxtor 0.1 REQUIRED)
# A project with several folders finds a package more than once.
find_package(paxtor 0.1.0 REQUIRED)

foreach(name IN ITEMS paxtor base paxos registry storage cluster guardian net actors)
  if(NOT TARGET paxtor::${name})
    message(FATAL_ERROR "The package has no target paxtor::${name}")
  endif()
endforeach()

if(NOT TARGET httplib::httplib)
  message(FATAL_ERROR "The examples of a24e44a link httplib::httplib without looking for it")
endif()

# expect_release(NUMBER VERSION...): after this find_package, programs get the behavior of that release.
function(expect_release number)
  find_package(paxtor ${ARGN} REQUIRED)
  get_target_property(definitions paxtor::paxtor INTERFACE_COMPILE_DEFINITIONS)
  list(FILTER definitions INCLUDE REGEX REQUESTED_RELEASE)
  if(NOT definitions STREQUAL "PAXTOR_REQUESTED_RELEASE=${number}")
    message(FATAL_ERROR "find_package(paxtor ${ARGN}) defines '${definitions}'")
  endif()
endfunction()
expect_release(1)
expect_release(5 0.5.0)
expect_release(5 0.4)
expect_release(9000 0.4...9)
