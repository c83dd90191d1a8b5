# Small-scope exhaustion: README.md.
file(GLOB scope_sources CONFIGURE_DEPENDS *.cpp)
paxtor_program(paxtor-scope PURE SOURCES ${scope_sources} LINK paxtor_core CLI11::CLI11)
paxtor_quickly_compiled(paxtor-scope)
# The canaries link all but this.
set_property(SOURCE main.cpp PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)

if(PAXTOR_SANITIZE)
  return()
endif()

function(paxtor_scope_test name)
  add_test(NAME "scope: ${name}" COMMAND ${ARGN})
  set_tests_properties("scope: ${name}" PROPERTIES LABELS scope TIMEOUT 300)
endfunction()

paxtor_scope_test("the log, two ballots" paxtor-scope --crashes 0 --commands 0)
paxtor_scope_test("the log, what is known as decided not proposed"
                  paxtor-scope --crashes 0 --commands 0 --known-decided)
paxtor_scope_test("sessions, two ballots" paxtor-scope --leases --crashes 0 --commands 0 --renewals 0)
set(without_s1 "--leases --crashes 0 --commands 0 --renewals 1 --without-confirmation")
paxtor_scope_test("S1 taken out is found" "${CMAKE_COMMAND}" -DEXPECTED=1
                  "-DCOMMAND=$<TARGET_FILE:paxtor-scope> ${without_s1}"
                  -P "${PROJECT_SOURCE_DIR}/test/sim/expect_exit.cmake")
