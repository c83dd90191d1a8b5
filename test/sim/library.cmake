# The simulator as a library, for its program and its own tests.
file(GLOB sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_LIST_DIR}/*.cpp")
list(FILTER sources EXCLUDE REGEX "(_test|/main)\\.cpp$")

add_library(paxtor_sim STATIC ${sources})
target_link_libraries(paxtor_sim PUBLIC paxtor_ground PRIVATE paxtor_canary CLI11::CLI11 paxtor_options)
paxtor_precompiled(paxtor_sim PURE)
paxtor_unity(paxtor_sim)
