# Part of run.cmake: a program whose nlohmann::json has another layout than Paxtor's. The linker must refuse each call
# that passes JSON, with a symbol that says what to do, and no other call.
set(folder "${WORK}/json_abi")
file(WRITE "${folder}/CMakeLists.txt" [[
  cmake_minimum_required(VERSION 3.25)
  project(user LANGUAGES CXX)
  find_package(paxtor REQUIRED)
  add_executable(user user.cpp)
  target_compile_definitions(user PRIVATE JSON_DIAGNOSTICS=1)
  target_link_libraries(user PRIVATE paxtor::paxtor)
]])
file(WRITE "${folder}/user.cpp" [=[
  #include <paxtor/durable.hpp>
  #include <paxtor/paxtor.hpp>
  int main() {
    caf::actor_system_config cfg;
    paxtor::load(cfg);
    paxtor::add_durable_type(cfg, "type", [](paxtor::durable<>*) { return caf::behavior{}; });
    caf::actor_system sys{cfg};
    caf::scoped_actor self{sys};
    const auto cluster = *paxtor::join(sys, cfg);
    (void)cluster.lock(self, {"text", 7});
    (void)cluster.name("key", "type");
    (void)cluster.get(self, "bucket", "key");
    (void)cluster.put(self, "bucket", "key", 1);
    (void)cluster.load(self, "key");
    (void)cluster.save(self, "key", 1);
    (void)paxtor::key{7}.as<int>();
    (void)cluster.counters();
    (void)paxtor::key{nlohmann::json(cluster.status())};
  }
]=])
step("configure json_abi" "${CMAKE_COMMAND}" -S "${folder}" -B "${folder}/build" -G Ninja
     "-DCMAKE_CXX_COMPILER_LAUNCHER=${LAUNCHER}" "-DCMAKE_CXX_COMPILER=${COMPILER}"
     "-DCMAKE_PREFIX_PATH=${WORK}/prefix")
execute_process(COMMAND "${CMAKE_COMMAND}" -E env LC_ALL=C "${CMAKE_COMMAND}" --build "${folder}/build"
                OUTPUT_VARIABLE output ERROR_VARIABLE output)

# Brackets would join the items of a list.
string(REPLACE "[abi:build_paxtor_and_this_program_with_the_same_nlohmann_json_abi_diag" "<tag>" plain "${output}")
string(REGEX MATCHALL "undefined (reference to .|symbol: )[a-z_:]+(<tag>)?" missing "${plain}")
list(TRANSFORM missing REPLACE ".*:" "")
list(REMOVE_DUPLICATES missing)
list(SORT missing)
set(wanted check_range counters get_call load_call of parse_into put_call register_durable_type save_call to_json)
list(TRANSFORM wanted APPEND "<tag>")
if(NOT missing STREQUAL wanted)
  message(FATAL_ERROR "json_abi: the linker should miss ${wanted}, but misses ${missing}:\n${output}")
endif()
