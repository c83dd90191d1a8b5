# An overlay port of these sources: docs/guide/integration.md.
cmake_path(SET SOURCE_PATH NORMALIZE "${CURRENT_PORT_DIR}/../../..")
vcpkg_cmake_configure(SOURCE_PATH "${SOURCE_PATH}" OPTIONS -DPAXTOR_BUILD_EXAMPLES=OFF -DPAXTOR_UNITY=ON)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/paxtor)
vcpkg_copy_tools(TOOL_NAMES paxtor paxtor-guardian AUTO_CLEAN)
# So a program that links Paxtor looks for its guardian there.
vcpkg_replace_string("${CURRENT_PACKAGES_DIR}/share/${PORT}/paxtor-targets.cmake"
                     "{_IMPORT_PREFIX}/bin" "{_IMPORT_PREFIX}/tools/${PORT}")
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include" "${CURRENT_PACKAGES_DIR}/debug/share"
     "${CURRENT_PACKAGES_DIR}/lib/systemd" "${CURRENT_PACKAGES_DIR}/debug/lib/systemd")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
