# Defines paxtor::sqlite, once SQLite3 is found. CMake 4.3 has renamed its own target, and warns of the old name. An
# installed Paxtor names ours, so it works with any CMake, whichever has built it.
if(NOT TARGET paxtor::sqlite)
  add_library(paxtor::sqlite INTERFACE IMPORTED)
  if(TARGET SQLite3::SQLite3)
    target_link_libraries(paxtor::sqlite INTERFACE SQLite3::SQLite3)
  else()
    target_link_libraries(paxtor::sqlite INTERFACE SQLite::SQLite3)
  endif()
endif()
