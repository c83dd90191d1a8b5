# The tests that the preset quick leaves out. Those with the label `long` need an optimized build.
# CTest reads this file after the lists of the tests.

# set_labels(PROGRAM LABELS PATTERNS...)
function(set_labels program labels)
  list(JOIN ARGN "|" pattern)
  set(matches ${${program}_TESTS})
  list(FILTER matches INCLUDE REGEX "${pattern}")
  if(matches)
    set_tests_properties(${matches} PROPERTIES LABELS "${labels}")
  endif()
endfunction()

# Each of these searches would compute for 5 to 50 s.
set_labels(paxtor-unit-tests "unit;long"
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

# These wait for the timeouts of broken connections between nodes, which would take a third of the quick tier's time.
set_labels(paxtor-actor-tests "actors;waiting" "^actors:(routes|route model|R8|R17|R19):")

# On a busy machine, writing their one large message would take so long that the I/O thread counts as blocked.
set_labels(paxtor-actor-tests "actors;long"
  "routes: a message with 120000 handles"
  "routes: release 0.6.0 gets one list of offers")
