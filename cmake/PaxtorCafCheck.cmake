# Checks the CAF that was found. Paxtor's own build uses it, and so does the installed package.

# paxtor_check_caf(PROBLEM [BUILT_WITH]): sets the variable PROBLEM to a message if Paxtor cannot use CAF::core, else to
# nothing. BUILT_WITH is the version of CAF that an installed Paxtor was compiled with. Without it, this warns of a
# CAF that Paxtor is not tested with.
function(paxtor_check_caf problem)
  get_target_property(folders CAF::core INTERFACE_INCLUDE_DIRECTORIES)
  list(TRANSFORM folders REPLACE "^\\$<BUILD_INTERFACE:(.*)>$" "\\1")
  set(found "CAF ${CAF_VERSION}")
  set(unreleased FALSE)
  foreach(folder IN LISTS folders)
    if(EXISTS "${folder}/caf/all.hpp")
      string(APPEND found " in ${folder}")
      # CAF's main branch calls itself 1.1.0, but has removed these headers.
      if(NOT EXISTS "${folder}/caf/response_handle.hpp" OR NOT EXISTS "${folder}/caf/default_attachable.hpp")
        set(unreleased TRUE)
      endif()
      break()
    endif()
  endforeach()
  string(REGEX MATCH "^[0-9]+[.][0-9]+" series "${CAF_VERSION}")
  string(REGEX MATCH "^[0-9]+[.][0-9]+" built_series "${ARGN}")
  set(advice "CMAKE_PREFIX_PATH selects the CAF; configure with --fresh after you change it.")

  set(text "")
  # In CAF 1.0, a request that an ended actor has not handled gets the exit reason, which a handler could return too.
  if(NOT series MATCHES "^(0[.]17|1[.][1-9][0-9]*)$")
    set(text "Paxtor needs CAF 0.17.6, 1.1 or a later 1.x, but found ${found}. Install one of these. ${advice}")
  elseif(unreleased)
    set(text "The ${found} is a build of CAF's main branch, not a release, and Paxtor does not compile with it. \
Install the release 1.1.0 (git tag 1.1.0). ${advice}")
  elseif(built_series AND NOT series STREQUAL built_series)
    set(text "This Paxtor was built with CAF ${ARGN}, but this project found ${found}. \
Use CAF ${built_series}, or build Paxtor with CAF ${series}. ${advice}")
  elseif(NOT built_series AND series VERSION_GREATER 1.1)
    message(WARNING "Paxtor is tested with CAF 0.17.6 and 1.1.0, and by its quick tests with CAF's branch release/1, \
but not with the ${found}. Run its tests before you rely on it: see docs/guide/integration.md.")
  endif()
  set(${problem} "${text}" PARENT_SCOPE)
endfunction()
