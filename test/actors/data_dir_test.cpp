#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "actors/config/data_dir.hpp"
#include "test/actors/folder.hpp"
#include "test/unit/failing_calls.hpp"

namespace data_dir_test {

using namespace paxtor;
using paxtor::actors::data_dir;
using paxtor::actors::node_life;

using ::test::folder;

namespace {

namespace fs = std::filesystem;

std::string data_of(const folder& place) {
  return (place.path / "data").string();
}

node_life life(std::uint64_t node, const std::string& secret = "sixteen bytes ok") {
  return {node_id{node}, secret, "a"};
}

std::unique_ptr<data_dir> open(const std::string& path) {
  auto result = data_dir::open(path, "a");
  REQUIRE(result);
  return std::move(*result);
}

void write_file(const std::string& path, const std::string& text) {
  std::ofstream{path} << text;
}

} // namespace

TEST_CASE("a data directory tells the next process which lives have ended") {
  folder f;
  CHECK(open(data_of(f))->ended().empty());
  {
    auto dir = open(data_of(f));
    CHECK_FALSE(dir->begin(life(7, std::string("\0\xff raw bytes 16", 15) + "x")));
    CHECK(dir->ended().empty());
  }
  {
    auto dir = open(data_of(f));
    REQUIRE(dir->ended().size() == 1);
    CHECK(dir->ended()[0].node == node_id{7});
    CHECK(dir->ended()[0].secret == std::string("\0\xff raw bytes 16", 15) + "x");
    CHECK_FALSE(dir->begin(life(8)));
  }
  // Nobody certified either: the next one can still do both.
  auto dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 2);
  dir->forget(node_id{7});
  CHECK_FALSE(dir->begin(life(9)));
  dir->forget(node_id{9}); // it left in good order
  dir.reset();
  dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 1);
  CHECK(dir->ended()[0].node == node_id{8});
}

TEST_CASE("a life is forgotten without a wait for the disk, and for good when the lock goes") {
  folder f;
  for (std::uint64_t i = 1; i <= 3; ++i)
    CHECK_FALSE(open(data_of(f))->begin(life(i)));
  auto dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 3);
  CHECK_FALSE(dir->begin(life(4)));
  std::atomic<bool> disk_hangs = true;
  const paxtor::test::call_hook hook{[&](std::string_view call) {
    while (call == "fsync" && disk_hangs)
      std::this_thread::sleep_for(std::chrono::milliseconds{1});
    return false;
  }};
  auto said = std::async(std::launch::async, [&] {
    // As the session agent does it, on the transport's thread.
    dir->forget(node_id{1});
    dir->forget(node_id{3});
    return dir->ended().size();
  });
  const auto in_time = said.wait_for(std::chrono::seconds{10}) == std::future_status::ready;
  disk_hangs = false;
  CHECK(in_time);
  CHECK(said.get() == 1);
  dir.reset();
  dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 2);
  CHECK(dir->ended()[0].node == node_id{2});
  CHECK(dir->ended()[1].node == node_id{4});
}

TEST_CASE("a directory that was put over the node's own keeps its lives") {
  folder f;
  CHECK_FALSE(open(data_of(f))->begin(life(1)));
  // As a disk that is mounted only when the node runs already.
  fs::rename(data_of(f), f.path / "disk");
  auto dir = open(data_of(f));
  CHECK_FALSE(dir->begin(life(2)));
  fs::rename(data_of(f), f.path / "below");
  fs::rename(f.path / "disk", data_of(f));
  dir->forget(node_id{2});
  CHECK(dir->begin(life(3)) == errc::cannot_open);
  dir.reset();
  dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 1);
  CHECK(dir->ended()[0].node == node_id{1});
}

TEST_CASE("a data directory is one process's at a time, and the error says whose") {
  folder f;
  auto first = open(data_of(f));
  auto second = data_dir::open(data_of(f), "b");
  REQUIRE_FALSE(second);
  CHECK(second.error() == errc::cannot_open);
  CHECK(describe(second.error()).find("process " + std::to_string(getpid())) != std::string::npos);
  first.reset();
  CHECK(data_dir::open(data_of(f), "b"));
}

TEST_CASE("the lock goes with the process, however that ends, and not before") {
  folder f;
  int ready[2];
  REQUIRE(pipe(ready) == 0);
  const auto child = fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    auto dir = data_dir::open(data_of(f), "a");
    const bool good = dir && !(*dir)->begin({node_id{7}, "sixteen bytes ok", "a"});
    (void)!write(ready[1], good ? "1" : "0", 1);
    pause();
    _exit(0);
  }
  char answer = 0;
  REQUIRE(read(ready[0], &answer, 1) == 1);
  REQUIRE(answer == '1');
  CHECK_FALSE(data_dir::open(data_of(f), "a"));
  kill(child, SIGKILL);
  REQUIRE(waitpid(child, nullptr, 0) == child);
  auto dir = open(data_of(f));
  REQUIRE(dir->ended().size() == 1);
  CHECK(dir->ended()[0].node == node_id{7});
  close(ready[0]);
  close(ready[1]);
}

TEST_CASE("I41: a copy of a data directory, or one with a new lock file, proves nothing") {
  folder f;
  {
    auto dir = open(data_of(f));
    CHECK_FALSE(dir->begin(life(7)));
  }
  const auto copy = (f.path / "copy").string();
  fs::copy(data_of(f), copy);
  auto copied = open(copy);
  CHECK(copied->ended().empty());
  CHECK(copied->forgotten().find("copied") != std::string::npos);
  // Once it has begun a life of its own, that one counts.
  CHECK_FALSE(copied->begin(life(8)));
  copied.reset();
  copied = open(copy);
  REQUIRE(copied->ended().size() == 1);
  CHECK(copied->ended()[0].node == node_id{8});

  auto original = open(data_of(f));
  CHECK(original->ended().size() == 1);
  // Somebody removes the lock file of a running node: the next process gets a lock, not the lock.
  // (Another file is made first, so that the inode is not used again at once.)
  write_file(data_of(f) + "/other", "x");
  fs::remove(data_of(f) + "/lock");
  write_file(data_of(f) + "/another", "x");
  auto thief = open(data_of(f));
  CHECK(thief->ended().empty());
  CHECK_FALSE(thief->forgotten().empty());
}

TEST_CASE("I41: another lock file of the same number was born later, and proves nothing") {
  folder f;
  {
    auto dir = open(data_of(f));
    CHECK_FALSE(dir->begin(life(7)));
  }
  std::ifstream in{data_of(f) + "/lives.json"};
  auto lives = nlohmann::json::parse(in);
  lives.erase("checksum");
  const auto lock = lives["lock"].get<std::string>();
  const auto slash = lock.rfind('/');
  REQUIRE(slash != std::string::npos);
  const auto with_lock = [&](const std::string& what) {
    lives["lock"] = what;
    write_file(data_of(f) + "/lives.json", lives.dump());
    return open(data_of(f))->ended().size();
  };
  CHECK(with_lock(lock) == 1);
  CHECK(with_lock(lock.substr(0, slash) + "/1") == 0);
  // Disks are given new numbers at a boot, and only then.
  const auto device = lock.find('/') + 1;
  const auto moved = lock.substr(0, device) + "1" + lock.substr(device);
  CHECK(with_lock(moved) == 0);
  lives["boot"] = "the one before";
  // A container may have come from another machine, with its disk.
  const auto contained = fs::read_symlink("/proc/self/ns/pid") != "pid:[4026531836]";
  // A minimal system has no machine id, so nothing shows that this is the same machine.
  std::string machine_id;
  std::ifstream{"/etc/machine-id"} >> machine_id;
  CHECK(with_lock(moved) == (contained || machine_id.empty() ? 0 : 1));
  CHECK(with_lock(lock.substr(0, slash) + "/1") == 0);
}

TEST_CASE("a data directory that is made is nobody else's") {
  folder f;
  for (const std::string path : {"data", "two/three", "slash/", "many///"}) {
    CAPTURE(path);
    (void)open((f.path / path).string());
    const auto mode = fs::status(f.path / path).permissions();
    CHECK(mode == fs::perms::owner_all);
  }
  // One that was there stays as it is.
  const auto there = f.path / "there";
  fs::create_directory(there);
  fs::permissions(there, fs::perms{0755});
  (void)open(there.string());
  CHECK(fs::status(there).permissions() == fs::perms{0755});
}

TEST_CASE("a damaged file proves nothing, and one of a newer version is refused") {
  folder f;
  (void)open(data_of(f));
  for (const char* text :
       {"", "nonsense", "{}", "[]", R"({"format":1,"lives":[{}]})",
        R"({"format":1,"lives":[{"node":"7","secret":"xyz"}]})",
        R"({"format":1,"lives":[{"node":"0","secret":"00"}]})", R"({"format":1})",
        R"({"format":3,"node":"b","lives":[],"checksum":"00"})"}) {
    write_file(data_of(f) + "/lives.json", text);
    CHECK(data_dir::owner_of(data_of(f)).empty());
    const auto dir = open(data_of(f));
    CHECK(dir->ended().empty());
    CHECK(dir->forgotten() == data_of(f) + "/lives.json is damaged");
  }
  for (const char* text : {R"({"format":2,"lives":[]})", R"({"format":"one","lives":[]})"}) {
    write_file(data_of(f) + "/lives.json", text);
    auto dir = data_dir::open(data_of(f), "a");
    REQUIRE_FALSE(dir);
    CHECK(describe(dir.error()).find("lives.json") != std::string::npos);
    CHECK(describe(dir.error()).find("move it away") != std::string::npos);
  }
  // What is only to be shown or compared may be of any type.
  write_file(data_of(f) + "/lives.json",
             R"({"format":1,"lock":5,"lives":[{"node":"7","secret":"00","name":[]}]})");
  CHECK(open(data_of(f))->ended().empty());
  fs::remove(data_of(f) + "/lives.json");
  CHECK(data_dir::open(data_of(f), "a"));
}

TEST_CASE("a data directory that cannot be made says why") {
  folder f;
  write_file((f.path / "file").string(), "x");
  auto dir = data_dir::open((f.path / "file" / "data").string(), "a");
  REQUIRE_FALSE(dir);
  CHECK(describe(dir.error()).find("cannot be created") != std::string::npos);
}

TEST_CASE("many lives that nobody certified stay bounded") {
  folder f;
  for (std::uint64_t i = 1; i <= 40; ++i) {
    auto dir = open(data_of(f));
    CHECK(dir->ended().size() <= actors::max_lives_kept);
    CHECK_FALSE(dir->begin(life(i)));
  }
  auto dir = open(data_of(f));
  CHECK(dir->ended().size() == actors::max_lives_kept);
  CHECK(dir->ended().back().node == node_id{40});
}

TEST_CASE("starts that never joined do not push out a life that did") {
  folder f;
  {
    auto dir = open(data_of(f));
    CHECK_FALSE(dir->begin(life(1)));
    dir->joined();
  }
  for (std::uint64_t i = 2; i <= 40; ++i)
    CHECK_FALSE(open(data_of(f))->begin(life(i)));
  auto dir = open(data_of(f));
  CHECK(dir->ended().size() == actors::max_lives_kept);
  CHECK(dir->ended().front().node == node_id{1});
}

TEST_CASE("a failing call of the file system is an error, and loses no earlier life") {
  std::vector<std::string> tolerated;
  for (int before = 0;; ++before) {
    const folder f;
    CHECK_FALSE(open(data_of(f))->begin(life(1)));
    caf::error error;
    const auto call = paxtor::test::with_failing_call(before, [&] {
      const auto dir = data_dir::open(data_of(f), "a");
      error = dir ? (*dir)->begin(life(2)) : dir.error();
    });
    if (call.empty())
      break;
    INFO("call ", before, ": ", call);
    if (!error) {
      tolerated.push_back(call);
      continue;
    }
    CHECK(describe(error).find(data_of(f)) != std::string::npos);
    CHECK(describe(error).find("Input/output error") != std::string::npos);
    CHECK(open(data_of(f))->ended().size() == 1);
  }
  // Without the lock's birth, its file system or the sync of the directory, a process proves less.
  CHECK(tolerated == std::vector<std::string>{"statx", "fstatfs", "open", "fsync"});
}

TEST_CASE("I41: a lock proves nothing unless its file system is known to be local") {
  const folder f;
  CHECK_FALSE(open(data_of(f))->begin(life(1)));
  const paxtor::test::call_hook hook{[](std::string_view call) { return call == "fstatfs"; }};
  const auto dir = open(data_of(f));
  CHECK(dir->ended().empty());
  CHECK(dir->forgotten().find("network file system") != std::string::npos);
}

TEST_CASE("a file system that does not tell its kind may renumber inodes") {
  const folder f;
  const auto dir = open(data_of(f));
  CHECK_FALSE(dir->may_renumber_inodes());
  const paxtor::test::call_hook hook{[](std::string_view call) { return call == "fstatfs"; }};
  CHECK(dir->may_renumber_inodes());
}

TEST_CASE("a disk that fills while the lives are written keeps the earlier ones") {
  const folder f;
  CHECK_FALSE(open(data_of(f))->begin(life(1)));
  auto dir = open(data_of(f));
  const auto error = [&] {
    const paxtor::test::file_size_limit limit{50};
    return dir->begin(life(2));
  }();
  CHECK(error == errc::cannot_open);
  dir.reset();
  CHECK(open(data_of(f))->ended().size() == 1);
}

TEST_CASE("a data directory tells whose it is, and a file of lives has a size limit") {
  const folder f;
  CHECK(data_dir::owner_of(data_of(f)).empty());
  CHECK_FALSE(open(data_of(f))->begin(life(1)));
  CHECK(data_dir::owner_of(data_of(f)) == "a");
  std::string text = R"({"format":1,"lives":[]})";
  text.resize(1 << 20, ' ');
  write_file(data_of(f) + "/lives.json", text);
  // Without lives there is nothing to forget.
  CHECK(open(data_of(f))->forgotten().empty());
  write_file(data_of(f) + "/lives.json", text + " ");
  CHECK_FALSE(open(data_of(f))->forgotten().empty());
}

TEST_CASE("a flipped bit in lives.json gives no other owner, and no other life") {
  const folder f;
  const auto file = data_of(f) + "/lives.json";
  CHECK_FALSE(open(data_of(f))->begin(life(1)));
  std::string whole;
  std::getline(std::ifstream{file}, whole);
  for (std::size_t at = 0; at < whole.size(); ++at) {
    CAPTURE(at);
    auto text = whole;
    text[at] ^= 1;
    write_file(file, text);
    const auto owner = data_dir::owner_of(data_of(f));
    CHECK((owner.empty() || owner == "a"));
    for (const auto& ended : open(data_of(f))->ended())
      CHECK((ended.node == life(1).node && ended.secret == life(1).secret));
  }
}

TEST_CASE("a visit to a data directory and a node exclude each other") {
  const folder f;
  const auto refusal = [&f] {
    const auto visit = actors::visit_data_dir(data_of(f));
    return visit ? std::string{} : describe(visit.error());
  };
  CHECK(refusal().find("is not a directory") != std::string::npos);
  auto dir = open(data_of(f));
  CHECK(refusal().find("is in use by process") != std::string::npos);
  dir.reset();
  std::string error;
  CHECK(paxtor::test::with_failing_call(0, [&] { error = refusal(); }) == "open");
  CHECK(error.find("cannot be read") != std::string::npos);
  const auto visit = actors::visit_data_dir(data_of(f));
  REQUIRE(visit);
  CHECK(refusal().empty());
  CHECK_FALSE(data_dir::open(data_of(f), "a"));
}

} // namespace data_dir_test
