# CTest reads this after the list of the unit tests. Without optimization, each of these searches computes for 5 to 50 s.
# So the preset quick leaves out their label, and only the optimized builds run them.
set(long_tests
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
list(JOIN long_tests "|" pattern)
set(matches ${paxtor-unit-tests_TESTS})
list(FILTER matches INCLUDE REGEX "${pattern}")
if(matches)
  set_tests_properties(${matches} PROPERTIES LABELS "unit;long")
endif()
