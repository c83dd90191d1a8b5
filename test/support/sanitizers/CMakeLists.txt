# The probe shows that a sanitized build sees bugs of ours and nothing of CAF's.
if(NOT PAXTOR_SANITIZE)
  return()
endif()
paxtor_program(paxtor-sanitizer-probe SOURCES probe.cpp LINK CAF::core libuv::uv)
target_compile_definitions(paxtor-sanitizer-probe PRIVATE MSGPACK_NO_BOOST)

function(paxtor_probe what report)
  add_test(NAME "sanitizers: ${what}" COMMAND paxtor-sanitizer-probe ${what})
  set_tests_properties("sanitizers: ${what}" PROPERTIES LABELS sanitizers TIMEOUT 120
                       PASS_REGULAR_EXPRESSION "${report}")
endfunction()

paxtor_probe(clean "nothing seen")
if(PAXTOR_SANITIZE STREQUAL "thread")
  paxtor_probe(handover "nothing seen")
  paxtor_probe(descriptors "nothing seen")
  paxtor_probe(race "WARNING: ThreadSanitizer: data race")
else()
  paxtor_probe(leak "ERROR: LeakSanitizer: detected memory leaks")
  paxtor_probe(overflow "ERROR: AddressSanitizer: heap-buffer-overflow")
endif()
