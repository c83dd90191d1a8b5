# The files of a folder inside a library, so that no file is needed at run time.

set(paxtor_type_of_html "text/html; charset=utf-8")
set(paxtor_type_of_css "text/css; charset=utf-8")
set(paxtor_type_of_js "text/javascript; charset=utf-8")
set(paxtor_type_of_json "application/json")
set(paxtor_type_of_svg "image/svg+xml")
set(paxtor_type_of_png "image/png")
set(paxtor_type_of_ico "image/x-icon")
set(paxtor_type_of_woff2 "font/woff2")

# paxtor_assets(TARGET FOLDER [NAME=FILE...]): compiles all files of the folder into the target, but for its README.md,
# and each FILE as NAME. actors/http/routes/assets.hpp finds them. A changed file costs one small compilation.
function(paxtor_assets target folder)
  file(GLOB found CONFIGURE_DEPENDS "${folder}/*")
  list(FILTER found EXCLUDE REGEX "\\.md$")
  set(files)
  set(text)
  set(table)
  set(names)
  foreach(entry IN LISTS found ARGN)
    cmake_path(GET entry FILENAME name)
    set(file "${entry}")
    if(entry MATCHES "^([^=/]+)=(.+)$")
      set(name "${CMAKE_MATCH_1}")
      set(file "${CMAKE_MATCH_2}")
    endif()
    cmake_path(GET name EXTENSION LAST_ONLY extension)
    string(SUBSTRING "${extension}" 1 -1 extension)
    if(NOT DEFINED paxtor_type_of_${extension} OR name IN_LIST names)
      message(FATAL_ERROR "${file}: no content type is known for '${name}', or there are two of that name: "
                          "see cmake/PaxtorAssets.cmake")
    endif()
    list(LENGTH files number)
    list(APPEND files "${file}")
    list(APPEND names "${name}")
    set(symbol "paxtor_asset_${number}")
    string(APPEND text
      "[[gnu::visibility(\"hidden\")]] extern const char ${symbol}[];\n"
      "[[gnu::visibility(\"hidden\")]] extern const char ${symbol}_end[];\n"
      "asm(\".pushsection .rodata\\n.hidden ${symbol}, ${symbol}_end\\n.global ${symbol}, ${symbol}_end\\n\"\n"
      "    \"${symbol}: .incbin \\\"${file}\\\"\\n${symbol}_end:\\n.popsection\");\n")
    string(APPEND table "    {\"${name}\", \"${paxtor_type_of_${extension}}\", {${symbol}, ${symbol}_end}},\n")
  endforeach()
  set(source "${PROJECT_BINARY_DIR}/${target}_assets.cpp")
  file(CONFIGURE OUTPUT "${source}" @ONLY CONTENT
"// Made by cmake/PaxtorAssets.cmake.
#include \"actors/http/routes/assets.hpp\"

extern \"C\" {
${text}}

std::span<const paxtor::http::asset> paxtor::http::all_assets() {
  static const asset all[] = {
${table}  };
  return all;
}
")
  set_source_files_properties("${source}" PROPERTIES OBJECT_DEPENDS "${files}" SKIP_UNITY_BUILD_INCLUSION ON
                              SKIP_PRECOMPILE_HEADERS ON)
  target_sources(${target} PRIVATE "${source}")
endfunction()
