# The `paxtor` program. docs/reference/cli.md has its commands and exit statuses.

# The commands and what only they use are the program's. The rest is for the demo, the benchmarks and tests as well.
file(GLOB shared CONFIGURE_DEPENDS cli/*.cpp certs/*.cpp lock_runner/*.cpp state/*.cpp state/*/*.cpp commands/*.cpp)
set(commands ${shared})
set(for_commands "/(.*_commands?|job_state|owners|query|runnable|state_[a-z]*|supervision|terminal)\\.cpp$")
list(FILTER commands INCLUDE REGEX "${for_commands}")
list(REMOVE_ITEM shared ${commands})
add_library(paxtor_tools STATIC ${shared})
target_link_libraries(paxtor_tools PUBLIC paxtor_actors CLI11::CLI11 PRIVATE paxtor_options paxtor::sqlite)
paxtor_precompiled(paxtor_tools CAF)
paxtor_unity(paxtor_tools)

paxtor_program(paxtor_program SOURCES main.cpp ${commands} LINK paxtor_tools)
set_target_properties(paxtor_program PROPERTIES OUTPUT_NAME paxtor)
set_source_files_properties(main.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                            COMPILE_DEFINITIONS "PAXTOR_VERSION=\"${PROJECT_VERSION}\"")

# The guardian is a program of its own: it stays small because it holds no CAF.
paxtor_program(paxtor_guardian_program PURE SOURCES guardian_main.cpp LINK paxtor_transport)
set_target_properties(paxtor_guardian_program PROPERTIES OUTPUT_NAME paxtor-guardian)
set_property(SOURCE guardian_main.cpp PROPERTY COMPILE_DEFINITIONS "PAXTOR_VERSION=\"${PROJECT_VERSION}\"")
# Every `paxtor lock` waits for its guardian, which starts sooner if it need not load the C++ runtime.
if(NOT BUILD_SHARED_LIBS AND NOT PAXTOR_SANITIZE)
  include(CheckLinkerFlag)
  check_linker_flag(CXX "-static-libstdc++;-static-libgcc" PAXTOR_HAS_STATIC_RUNTIME)
  if(PAXTOR_HAS_STATIC_RUNTIME)
    target_link_options(paxtor_guardian_program PRIVATE -static-libstdc++ -static-libgcc)
  endif()
endif()
add_dependencies(paxtor_program paxtor_guardian_program)
install(TARGETS paxtor_program paxtor_guardian_program RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT program)
install(TARGETS paxtor_program paxtor_guardian_program RUNTIME DESTINATION paxtor/bin COMPONENT wheel EXCLUDE_FROM_ALL)
if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(packaging)
endif()
