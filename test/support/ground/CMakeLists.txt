# What several test worlds drive: see README.md.
add_library(paxtor_ground STATIC voter.cpp)
target_link_libraries(paxtor_ground PUBLIC paxtor_core PRIVATE paxtor_options)
target_include_directories(paxtor_ground PRIVATE "${PROJECT_SOURCE_DIR}")
paxtor_precompiled(paxtor_ground PURE)
