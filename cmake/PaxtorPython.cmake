# The three places of the Python package. Each gets a file _where.py that names its library.
set(paxtor_python_package "${PROJECT_SOURCE_DIR}/libpaxtor/python/paxtor")
set(paxtor_python_made "${PROJECT_BINARY_DIR}/python")
set(paxtor_python_info "${paxtor_python_made}/paxtor-${PROJECT_VERSION}.dist-info")
file(CONFIGURE OUTPUT "${paxtor_python_info}/METADATA" CONTENT "Metadata-Version: 2.1
Name: paxtor
Version: ${PROJECT_VERSION}
Summary: Cluster-wide locks with fencing tokens
License: BSD-3-Clause
Requires-Python: >=3.10
")
file(CONFIGURE OUTPUT "${paxtor_python_info}/entry_points.txt" CONTENT "[pytest11]\npaxtor = paxtor._pytest\n")

# In a prefix. No Python looks here: pip installs it from this folder.
set(folder "${CMAKE_INSTALL_DATADIR}/paxtor/python")
file(RELATIVE_PATH libdir "${CMAKE_INSTALL_FULL_DATADIR}/paxtor/python/paxtor" "${CMAKE_INSTALL_FULL_LIBDIR}")
file(CONFIGURE OUTPUT "${paxtor_python_made}/prefix/_where.py" CONTENT "LIBRARY = \"${libdir}/libpaxtor_c.so.1\"\n")
install(DIRECTORY "${paxtor_python_package}" "${paxtor_python_info}" tools/packaging/python/ DESTINATION "${folder}"
        COMPONENT program PATTERN __pycache__ EXCLUDE PATTERN _where.py EXCLUDE)
install(FILES "${paxtor_python_made}/prefix/_where.py" DESTINATION "${folder}/paxtor" COMPONENT program)

# Debian's Python looks here, so only packages have it. The system's loader finds their library.
install(DIRECTORY "${paxtor_python_package}" "${paxtor_python_info}" DESTINATION lib/python3/dist-packages
        COMPONENT settings EXCLUDE_FROM_ALL PATTERN __pycache__ EXCLUDE)

# In the wheel: pyproject.toml. tools/CMakeLists.txt adds the programs.
file(CONFIGURE OUTPUT "${paxtor_python_made}/wheel/_where.py" CONTENT "LIBRARY = \"lib/libpaxtor_c.so.1\"\n")
install(FILES "${paxtor_python_made}/wheel/_where.py" DESTINATION paxtor COMPONENT wheel EXCLUDE_FROM_ALL)
install(TARGETS paxtor_c LIBRARY DESTINATION paxtor/lib COMPONENT wheel NAMELINK_SKIP EXCLUDE_FROM_ALL)
