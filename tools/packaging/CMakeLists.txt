# Man pages and completions, made from the program's own --help, and the Debian packages: README.md.
set(manual "${CMAKE_CURRENT_BINARY_DIR}/share")
add_custom_command(OUTPUT "${manual}/man/man1/paxtor.1.gz"
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/manual.sh" $<TARGET_FILE:paxtor_program> "${manual}"
  DEPENDS paxtor_program manual.sh manual.awk paxtor.bash paxtor.zsh paxtor.fish
  COMMENT "Man pages and completions")
# changelog.gz must have Debian's format, so CHANGELOG.md is installed as NEWS.gz.
set(maintainer "The Paxtor authors <authors@paxtor.invalid>")
string(TIMESTAMP date "%a, %d %b %Y 00:00:00 +0000" UTC)
file(CONFIGURE OUTPUT changelog CONTENT "paxtor (${PROJECT_VERSION}) unstable; urgency=medium

  * Paxtor ${PROJECT_VERSION}. NEWS.gz lists the changes and the upgrade steps.

 -- ${maintainer}  ${date}
")
set(changelog "${CMAKE_CURRENT_BINARY_DIR}/changelog.gz")
set(news "${CMAKE_CURRENT_BINARY_DIR}/NEWS.gz")
add_custom_command(OUTPUT "${changelog}" "${news}"
  COMMAND gzip -9nc changelog > "${changelog}"
  COMMAND gzip -9nc "${PROJECT_SOURCE_DIR}/CHANGELOG.md" > "${news}"
  DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/changelog" "${PROJECT_SOURCE_DIR}/CHANGELOG.md")
add_custom_target(paxtor_manual ALL DEPENDS "${manual}/man/man1/paxtor.1.gz" "${changelog}")

install(DIRECTORY "${manual}/" DESTINATION "${CMAKE_INSTALL_DATADIR}" COMPONENT program)
# systemd looks here below /usr and /usr/local.
install(FILES paxtor@.service paxtor-archive.service DESTINATION lib/systemd/system COMPONENT program)
install(FILES sysusers.conf RENAME paxtor.conf DESTINATION lib/sysusers.d COMPONENT program)
# Below /etc wherever the rest goes, so only packages have it.
install(FILES paxtor.json DESTINATION /etc/paxtor COMPONENT settings EXCLUDE_FROM_ALL)
# Debian wants both in each package, under these names.
set(components program library)
set(packages paxtor libpaxtor-dev)
foreach(of IN ZIP_LISTS components packages)
  set(folder "${CMAKE_INSTALL_DATADIR}/doc/${of_1}")
  install(FILES "${PROJECT_SOURCE_DIR}/LICENSE" RENAME copyright DESTINATION "${folder}" COMPONENT ${of_0})
  install(FILES "${changelog}" "${news}" DESTINATION "${folder}" COMPONENT ${of_0})
endforeach()

if(BUILD_SHARED_LIBS)
  message(STATUS "No Debian packages of this build: they have static libraries")
  return()
endif()
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "${maintainer}")
set(CPACK_STRIP_FILES ON)
# Whatever the umask: the service runs as a user of its own.
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ
    WORLD_EXECUTE)
set(CPACK_SET_DESTDIR ON) # for /etc
set(CPACK_INSTALL_PREFIX /usr)
# `paxtor` for machines that run nodes, `libpaxtor-dev` with what only compilers want.
set(CPACK_COMPONENTS_ALL program settings library)
set(CPACK_COMPONENT_PROGRAM_GROUP program)
set(CPACK_COMPONENT_SETTINGS_GROUP program)
set(CPACK_COMPONENT_LIBRARY_GROUP library)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_NAME paxtor)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_SECTION net)
set(CPACK_DEBIAN_PROGRAM_DESCRIPTION
    "The program paxtor: nodes of a cluster, as systemd services, and the commands\nof those who use and operate it. \
Also the C library and the Python package.")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_SHLIBDEPS ON)
# For packages that link the C library.
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA
    "${CMAKE_CURRENT_SOURCE_DIR}/conffiles;${CMAKE_CURRENT_SOURCE_DIR}/prerm;${CMAKE_CURRENT_SOURCE_DIR}/postinst;\
${CMAKE_CURRENT_SOURCE_DIR}/postrm;${CMAKE_CURRENT_SOURCE_DIR}/triggers")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libpaxtor-dev)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "Headers, static libraries, and the files for CMake and pkg-config.")
# What paxtor-config.cmake looks for, and the guardian.
set(CPACK_DEBIAN_LIBRARY_PACKAGE_DEPENDS
    "libcaf-dev, libssl-dev, libsqlite3-dev (>= ${paxtor_oldest_sqlite}), nlohmann-json3-dev, libspdlog-dev, \
libuv1-dev, prometheus-cpp-dev, paxtor (= ${PROJECT_VERSION})")
include(CPack)
