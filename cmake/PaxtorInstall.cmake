# cmake --install: libraries, the public headers and the package that find_package(paxtor) reads.
include(CMakePackageConfigHelpers)

if(PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE STREQUAL "Quick")
  install(CODE [[message(FATAL_ERROR "This build is not optimized. Install Paxtor with ./tools/install")]]
          ALL_COMPONENTS)
endif()

set(paxtor_package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/paxtor")
get_property(paxtor_libraries GLOBAL PROPERTY PAXTOR_LIBRARIES)

install(TARGETS ${paxtor_libraries} paxtor_api EXPORT paxtor-targets
        ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT library
        LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT library)
install(EXPORT paxtor-targets NAMESPACE paxtor:: DESTINATION "${paxtor_package_dir}" COMPONENT library)
install(DIRECTORY libpaxtor/include/paxtor DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT library
        FILES_MATCHING PATTERN "*.hpp" PATTERN "*.h")
install(DIRECTORY docs DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/paxtor" COMPONENT program)
install(DIRECTORY examples DESTINATION "${CMAKE_INSTALL_DATADIR}/doc/paxtor" COMPONENT library)
# Whatever the prefix is when it is installed, or where that is moved to.
cmake_path(APPEND paxtor_programs "$<INSTALL_PREFIX>" "${CMAKE_INSTALL_BINDIR}")
target_compile_definitions(paxtor_api INTERFACE
  "$<INSTALL_INTERFACE:PAXTOR_PROGRAM_FOLDER=\"${paxtor_programs}\">")

if(NOT PAXTOR_SANITIZE AND NOT PAXTOR_FUZZ)
  # Programs in any language need it at run time, so it goes with the guardian. A build may leave it out.
  install(TARGETS paxtor_c paxtor_mutex EXPORT paxtor-c-targets OPTIONAL
          LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT program NAMELINK_COMPONENT library)
  install(EXPORT paxtor-c-targets NAMESPACE paxtor:: DESTINATION "${paxtor_package_dir}" COMPONENT library)
  # Relative paths, so that the prefix can move.
  set(paxtor_pc_dir "${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig")
  file(RELATIVE_PATH paxtor_pc_to_includedir "${paxtor_pc_dir}" "${CMAKE_INSTALL_FULL_INCLUDEDIR}")
  file(RELATIVE_PATH paxtor_pc_to_datadir "${paxtor_pc_dir}" "${CMAKE_INSTALL_FULL_DATADIR}")
  configure_file(cmake/paxtor-c.pc.in paxtor-c.pc @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/paxtor-c.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT library)
  include(PaxtorPython)
endif()

# vcpkg finds CAF by itself, and allows no absolute path in a package.
set(paxtor_caf_folder "")
if(CAF_DIR AND NOT VCPKG_TOOLCHAIN)
  set(paxtor_caf_folder "${CAF_DIR}")
endif()
configure_package_config_file(cmake/paxtor-config.cmake.in "${PROJECT_BINARY_DIR}/paxtor-config.cmake"
                              INSTALL_DESTINATION "${paxtor_package_dir}" PATH_VARS CMAKE_INSTALL_LIBDIR)
# The version in find_package is the oldest that a project accepts.
write_basic_package_version_file("${PROJECT_BINARY_DIR}/paxtor-config-version.cmake"
                                 COMPATIBILITY AnyNewerVersion)
install(FILES "${PROJECT_BINARY_DIR}/paxtor-config.cmake" "${PROJECT_BINARY_DIR}/paxtor-config-version.cmake"
              cmake/FindCAF.cmake cmake/Findlibuv.cmake cmake/Findprometheus-cpp.cmake
              cmake/PaxtorCafCheck.cmake cmake/PaxtorSQLite.cmake
        DESTINATION "${paxtor_package_dir}" COMPONENT library)
