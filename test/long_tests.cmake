# The tests that take too long without optimization. The preset quick leaves out their label, and all others run them.
# CTest reads this file after the lists of the tests.

# mark_long(PROGRAM LABEL PATTERNS...)
function(mark_long program label)
  list(JOIN ARGN "|" pattern)
  set(matches ${${program}_TESTS})
  list(FILTER matches INCLUDE REGEX "${pattern}")
  if(matches)
    set_tests_properties(${matches} PROPERTIES LABELS "${label};long")
  endif()
endfunction()

# Each of these searches would compute for 5 to 50 s.
mark_long(paxtor-unit-tests unit
  "voters agree under (loss|the same faults)"
  "a leader that reaches no majority is replaced while"
  "a log that takes longer to tell"
  "after all voters were killed a long log"
  "random histories keep the promise"
  "cells keep their values"
  "a damaged image is refused, or has only"
  "D1: registries with tiny caches"
  "D6: (a kill at any write|random damage of a running store)"
  "D9: readers with any filter"
  "L1, I23: the power goes at any write"
  "R4: 100,000 grants")

# On a busy machine, writing their one large message would take so long that the I/O thread counts as blocked.
mark_long(paxtor-actor-tests actors
  "routes: a message with 120000 handles"
  "routes: release 0.6.0 gets one list of offers")
