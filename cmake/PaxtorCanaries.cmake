# Canaries: rules of the protocol that can be taken out, so that a test shows that it finds the harm. What is compiled
# with PAXTOR_CANARIES asks at run time which one is: test/sim/canaries/README.md.
add_library(paxtor_canary STATIC "${PROJECT_SOURCE_DIR}/test/sim/canaries/canary.cpp")
target_compile_definitions(paxtor_canary PUBLIC PAXTOR_CANARIES)
target_include_directories(paxtor_canary PRIVATE "${PROJECT_SOURCE_DIR}")
target_link_libraries(paxtor_canary PRIVATE paxtor_options)

# The pure floors once more, in one compilation.
set(paxtor_canary_sources)
foreach(floor IN ITEMS base paxos registry session)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/libpaxtor/${floor}/*.cpp")
  list(APPEND paxtor_canary_sources ${sources})
endforeach()
add_library(paxtor_canary_floors OBJECT EXCLUDE_FROM_ALL ${paxtor_canary_sources})
target_link_libraries(paxtor_canary_floors PRIVATE paxtor_canary paxtor_core OpenSSL::Crypto paxtor_options)
if(PAXTOR_FUZZ)
  paxtor_precompiled(paxtor_canary_floors PURE)
else()
  paxtor_precompiled(paxtor_canary_floors CAF) # test/sim/canaries adds a few files
endif()
set_target_properties(paxtor_canary_floors PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${paxtor_unit_size})
