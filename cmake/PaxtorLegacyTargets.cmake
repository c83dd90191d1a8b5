# Deprecated names of targets that earlier releases had. Each links paxtor::paxtor. Included by Paxtor's own build and
# by its installed package.
foreach(paxtor_legacy_name IN ITEMS base paxos registry cluster guardian net actors)
  if(NOT TARGET paxtor::${paxtor_legacy_name})
    add_library(paxtor::${paxtor_legacy_name} INTERFACE IMPORTED ${paxtor_legacy_scope})
    set_target_properties(paxtor::${paxtor_legacy_name} PROPERTIES
                          INTERFACE_LINK_LIBRARIES paxtor::paxtor DEPRECATION "Link paxtor::paxtor instead.")
  endif()
endforeach()
