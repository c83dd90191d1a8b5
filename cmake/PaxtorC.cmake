# The C interface: one shared library with all of Paxtor inside, and the target for <paxtor/mutex.hpp>.
file(GLOB paxtor_c_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/actors/c/*.cpp")
if(PAXTOR_SANITIZE OR PAXTOR_FUZZ)
  # The sanitizers' own objects must be in the program, and only there.
  add_library(paxtor_c STATIC ${paxtor_c_sources})
else()
  add_library(paxtor_c SHARED ${paxtor_c_sources})
  set(paxtor_c_exports "${PROJECT_SOURCE_DIR}/actors/c/exports.map")
  # nodelete: a node's threads and the handlers of fork outlive dlclose.
  target_link_options(paxtor_c PRIVATE "LINKER:--version-script=${paxtor_c_exports}" LINKER:-z,nodelete LINKER:-z,defs)
  # With a RUNPATH, the loader would ignore the program's own path. A Python that brings its own OpenSSL would then get
  # the system's, which may be too old for its module ssl.
  target_link_options(paxtor_c PRIVATE LINKER:--disable-new-dtags)
  # Every release keeps this SOVERSION.
  set_target_properties(paxtor_c PROPERTIES SOVERSION 1 LINK_DEPENDS "${paxtor_c_exports}")
  if(paxtor_caf_type STREQUAL "SHARED_LIBRARY" AND NOT VCPKG_TOOLCHAIN)
    set_property(TARGET paxtor_c APPEND PROPERTY INSTALL_RPATH "$ORIGIN")
  endif()
endif()
target_link_libraries(paxtor_c PRIVATE "$<BUILD_INTERFACE:paxtor_actors;paxtor_options;OpenSSL::Crypto>")
target_include_directories(paxtor_c INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/libpaxtor/include>
                                              $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
file(RELATIVE_PATH paxtor_libdir_to_bindir "${CMAKE_INSTALL_FULL_LIBDIR}" "${CMAKE_INSTALL_FULL_BINDIR}")
target_compile_definitions(paxtor_c PRIVATE "PAXTOR_LIBDIR_TO_BINDIR=\"${paxtor_libdir_to_bindir}\"")
paxtor_precompiled(paxtor_c CAF)
paxtor_unity(paxtor_c)

# A static library that was compiled without -fPIC cannot be a part of it. The rest of Paxtor must still build.
set(paxtor_not_pic "")
foreach(dependency IN ITEMS CAF::core CAF::io OpenSSL::SSL OpenSSL::Crypto SQLite::SQLite3 SQLite3::SQLite3
                            spdlog::spdlog fmt::fmt prometheus-cpp::core libuv::uv libuv::uv_a)
  set(archive "")
  if(TARGET ${dependency})
    get_target_property(is_imported ${dependency} IMPORTED)
    get_target_property(kind ${dependency} TYPE)
    if(is_imported AND kind MATCHES "^(STATIC|UNKNOWN)_LIBRARY$")
      get_target_property(archive ${dependency} LOCATION)
    endif()
  endif()
  if(archive MATCHES "\\.a$")
    execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -shared -Wl,--whole-archive "${archive}" -Wl,--no-whole-archive
                            -o "${PROJECT_BINARY_DIR}/CMakeFiles/pic_probe.so"
                    OUTPUT_QUIET ERROR_VARIABLE complaint)
    if(complaint MATCHES "-fPIC")
      list(APPEND paxtor_not_pic "${archive}")
    endif()
  endif()
endforeach()
add_custom_target(paxtor_c_if_possible) # for tools/install
if(NOT paxtor_not_pic)
  add_dependencies(paxtor_c_if_possible paxtor_c)
else()
  list(JOIN paxtor_not_pic ", " archives)
  message(STATUS "The C library, paxtor::mutex and Python's locks are left out. "
                 "To get them, compile with -fPIC: ${archives}")
endif()
if(paxtor_not_pic OR NOT PROJECT_IS_TOP_LEVEL)
  set_property(TARGET paxtor_c PROPERTY EXCLUDE_FROM_ALL ON) # A project that links it still gets it.
endif()

add_library(paxtor_mutex INTERFACE)
target_link_libraries(paxtor_mutex INTERFACE paxtor_c)
target_compile_features(paxtor_mutex INTERFACE cxx_std_20)

foreach(name IN ITEMS c mutex)
  add_library(paxtor::${name} ALIAS paxtor_${name})
  set_target_properties(paxtor_${name} PROPERTIES EXPORT_NAME ${name})
endforeach()
