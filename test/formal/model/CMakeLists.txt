# The model of sessions, lock and fence, checked with spin: README.md.
if(PAXTOR_SANITIZE)
  return()
endif()

function(paxtor_model_test name)
  add_test(NAME "model: ${name}" COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run.sh" ${ARGN})
  set_tests_properties("model: ${name}" PROPERTIES LABELS model TIMEOUT 600)
endfunction()

paxtor_model_test("never two owners")
# As the protocol has it: what a leader may not answer while an expiration is in flight, the node would not take.
paxtor_model_test("never two owners without the rule of expirations in flight" -DNO_IN_FLIGHT)
foreach(rule NO_CONFIRMATION NO_SILENCE NO_RHO NO_BARRIER NO_GHOST LEASE_FROM_ARRIVAL NO_FENCE
        NEVER_GRANTED NEVER_RENEWED)
  paxtor_model_test("found with ${rule}" --expect-error -D${rule})
  set_tests_properties("model: found with ${rule}" PROPERTIES LABELS canary)
endforeach()
