// The log and the last words of a process, with nobody who reads them: in children, whose stderr is
// a pipe that this process may leave full.

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include <doctest/doctest.h>
#include <fcntl.h>
#include <nlohmann/json.hpp>
#include <poll.h>
#include <pthread.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/wait.h>
#include <unistd.h>

#include <paxtor/trace.hpp>

#include "actors/client/watchdog.hpp"
#include "libpaxtor/base/check.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/telemetry/log.hpp"

namespace logger_test {

using namespace paxtor;
using namespace std::chrono_literals;

namespace {

constexpr auto patience = 20s;

/// A child whose stderr is a pipe.
struct child {
  explicit child(const std::function<void(int done)>& what) {
    // So that the child inherits no lock of the thread that writes.
    net::flush_log(patience);
    int err[2];
    int done[2];
    REQUIRE(::pipe2(err, O_CLOEXEC) == 0);
    REQUIRE(::pipe2(done, O_CLOEXEC) == 0);
    pid = ::fork();
    REQUIRE(pid >= 0);
    if (pid == 0) {
      // doctest would take an abort for a failure of the test.
      ::signal(SIGABRT, SIG_DFL);
      ::dup2(err[1], STDERR_FILENO);
      ::close(done[0]);
      what(done[1]);
      ::_exit(0);
    }
    ::close(err[1]);
    ::close(done[1]);
    stderr_of = err[0];
    says = done[0];
  }
  ~child() {
    ::kill(pid, SIGKILL);
    wait();
    ::close(stderr_of);
    ::close(says);
  }
  child(const child&) = delete;
  child& operator=(const child&) = delete;

  /// It has written to `done`, or ended.
  bool heard() const {
    pollfd ready{says, POLLIN, 0};
    char byte = 0;
    return ::poll(&ready, 1, static_cast<int>(std::chrono::milliseconds{patience}.count())) == 1
           && ::read(says, &byte, 1) == 1;
  }

  /// All that is left to read, up to its end.
  std::string read_all() const {
    std::string text;
    char buffer[65536];
    for (ssize_t n = 0; (n = ::read(stderr_of, buffer, sizeof(buffer))) > 0;)
      text.append(buffer, static_cast<std::size_t>(n));
    return text;
  }

  /// True if it has ended in time.
  bool ends() {
    const auto until = std::chrono::steady_clock::now() + patience;
    while (!gone && std::chrono::steady_clock::now() < until) {
      gone = ::waitpid(pid, &status, WNOHANG) == pid;
      std::this_thread::sleep_for(1ms);
    }
    return gone;
  }

  void wait() {
    if (!gone)
      ::waitpid(pid, &status, 0);
    gone = true;
  }

  pid_t pid = -1;
  int stderr_of = -1;
  int says = -1;
  int status = 0;
  bool gone = false;
};

void say(int done) {
  [[maybe_unused]] const auto n = ::write(done, "x", 1);
}

std::size_t count(const std::string& text, const std::string& what) {
  std::size_t result = 0;
  for (auto at = text.find(what); at != text.npos; at = text.find(what, at + 1))
    ++result;
  return result;
}

/// Blocks for ever once its stderr is full.
void fill_stderr() {
  REQUIRE(::fcntl(STDERR_FILENO, F_SETFL, O_NONBLOCK) == 0);
  while (::write(STDERR_FILENO, "x", 1) > 0) {
  }
  REQUIRE(::fcntl(STDERR_FILENO, F_SETFL, 0) == 0);
}

/// True if `text` begins with about the present time, as 2026-01-31T03:12:00.125Z.
bool begins_with_now(const std::string& text) {
  std::tm parts{};
  const char* const rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S.", &parts);
  return rest == text.c_str() + 20 && text.find_first_not_of("0123456789", 20) == 23
         && text[23] == 'Z' && std::abs(::timegm(&parts) - std::time(nullptr)) < 600;
}

/// For a child.
void leave_utc() {
  ::setenv("TZ", "EAST-9", 1);
  ::tzset();
}

} // namespace

TEST_CASE("a log line begins with the date and the time in UTC") {
  child writer{[](int) {
    leave_utc();
    net::set_level(net::level::info);
    net::logger{"x"}.info("linked");
    net::flush_log(patience);
  }};
  const auto all = writer.read_all();
  INFO(all);
  CHECK(begins_with_now(all));
  CHECK(all.ends_with("Z info  linked node=x\n"));
}

TEST_CASE("a log in JSON has one object on each line, whatever it quotes, up to the last words") {
  child writer{[](int) {
    leave_utc();
    net::set_format(net::log_format::json);
    net::set_level(net::level::info);
    net::logger{"x"}.warn("a \"stranger\"",
                          {{"says", "\x1b[2J\n,\"port\":\xff"}, {"port", 7}, {"node", "y"}});
    net::die("a role", "it is over");
  }};
  const auto all = writer.read_all();
  INFO(all);
  CHECK(all.find('\x1b') == all.npos);
  std::vector<nlohmann::json> lines;
  for (const auto& line : split(all, '\n')) {
    auto& object = lines.emplace_back(nlohmann::json::parse(line));
    CHECK(begins_with_now(object.value("time", "")));
    object.erase("time");
  }
  REQUIRE(lines.size() == 3);
  CHECK(lines[0] == nlohmann::json::parse(R"({"level": "warning", "message": "a \"stranger\"",
    "node": "x", "says": "\u001b[2J\n,\"port\":\ufffd", "port": "7", "node_": "y"})"));
  CHECK(lines[2].at("message") == "paxtor: a role: it is over; stopping this process");
}

TEST_CASE("trace: only a log line within a trace has its id, in text and in JSON") {
  const std::string trace_id = "4bf92f3577b34da6a3ce929d0e0e4736";
  const auto lines_in = [&](net::log_format format) {
    const child writer{[&](int) {
      net::set_format(format);
      net::set_level(net::level::info);
      {
        const trace_scope traced{trace_context{"00-" + trace_id + "-00f067aa0ba902b7-00"}};
        net::logger{"x"}.warn("within");
      }
      net::logger{"x"}.warn("outside");
      net::flush_log(patience);
    }};
    const auto all = writer.read_all();
    INFO(all);
    REQUIRE(count(all, "trace_id") == 1);
    return all;
  };
  CHECK(count(lines_in(net::log_format::text), "within node=x trace_id=" + trace_id + "\n") == 1);
  const auto json = lines_in(net::log_format::json);
  CHECK(nlohmann::json::parse(json.substr(0, json.find('\n'))).at("trace_id") == trace_id);
}

TEST_CASE("a log in JSON includes the watchdog's last line, also with a key that is cut") {
  const auto let_lease_expire = [](int) {
    net::set_format(net::log_format::json);
    std::string key = "\"";
    while (key.size() < 300)
      key += "\u20ac";
    actors::watchdog dog{"x"};
    dog.keys().add_lock({}, term::from_canonical(R"("a\\b")"));
    dog.keys().add_singleton(term::from_canonical(key + '"'), {});
    dog.update({}, 2);
    std::this_thread::sleep_for(patience);
  };
  std::string all;
  // On a busy machine, the watchdog may end the process before it has written.
  for (int tries = 0; tries < 10 && all.empty(); ++tries)
    all = child{let_lease_expire}.read_all();
  INFO(all);
  const auto line = nlohmann::json::parse(all);
  CHECK(begins_with_now(line.value("time", "")));
  CHECK(line.at("level") == "error");
  const std::string message = line.at("message");
  CHECK(message.starts_with("paxtor watchdog: node=x owners=2 "));
  CHECK(count(message, R"(keys: lock "a\\b", singleton ")") == 1);
  CHECK(message.ends_with("\u20ac"));
}

TEST_CASE("a program's own logger is told once that it gets no JSON") {
  child writer{[](int) {
    spdlog::drop("paxtor");
    spdlog::stderr_logger_mt("paxtor")->set_pattern("own: %v");
    net::set_format(net::log_format::json);
    net::set_level(net::level::warn);
    net::set_level(net::level::warn);
    net::logger{"x"}.warn("linked");
    net::flush_log(patience);
  }};
  const auto all = writer.read_all();
  INFO(all);
  CHECK(count(all, "own: log_format is json, but the log is text") == 1);
  CHECK(all.ends_with("own: linked node=x\n"));
}

TEST_CASE("a time in JSON has three digits of milliseconds, also early in a second") {
  child writer{[](int) {
    using clock = std::chrono::system_clock;
    net::set_format(net::log_format::json);
    net::set_level(net::level::info);
    // A busy machine may wake this process too late.
    for (int tries = 0; tries < 10; ++tries) {
      const auto second = std::chrono::ceil<std::chrono::seconds>(clock::now());
      std::this_thread::sleep_until(second);
      net::logger{"x"}.info("early");
      if (clock::now() - second < 100ms)
        break;
    }
    net::flush_log(patience);
  }};
  const auto all = writer.read_all();
  INFO(all);
  REQUIRE(count(all, "early") > 0);
  for (const auto& line : split(all, '\n'))
    CHECK(begins_with_now(nlohmann::json::parse(line).value("time", "")));
}

TEST_CASE("log lines that nobody reads stop nobody: they are dropped, and counted when they are") {
  constexpr std::size_t lines = 30'000;
  const std::string text(64, 'y');
  child writer{[&](int done) {
    net::set_level(net::level::info);
    const net::logger log{"x"};
    for (std::size_t i = 0; i < lines; ++i)
      log.info("a line that nobody reads", {{"text", text}});
    say(done);
    // From here on somebody reads.
    net::flush_log(patience);
    log.info("the last one");
    net::flush_log(patience);
  }};
  REQUIRE(writer.heard());
  const auto all = writer.read_all();
  CHECK(writer.ends());
  const auto written = count(all, "a line that nobody reads node=x text=" + text + "\n");
  std::size_t dropped = 0;
  const std::string words = "log lines were dropped because the output was blocked count=";
  for (auto at = all.find(words); at != all.npos; at = all.find(words, at + 1))
    dropped += std::strtoull(all.c_str() + at + words.size(), nullptr, 10);
  CHECK(dropped > 0);
  CHECK(written + dropped == lines);
  CHECK(all.find("the last one node=x\n") != all.npos);
}

TEST_CASE("a log line cannot steer a terminal, whoever wrote what it quotes") {
  child writer{[](int) {
    net::set_level(net::level::info);
    net::logger{"x"}.warn("a stranger\x1b[2J", {{"says", "\xc2\x9b[2J\nfine \xc3\xa9"}});
    net::flush_log(patience);
  }};
  const auto all = writer.read_all();
  INFO(all);
  CHECK(all.find("a stranger\\x1b[2J node=x says=\"\\xc2\\x9b[2J\\nfine \xc3\xa9\"\n") != all.npos);
}

TEST_CASE("a process that must not go on ends though nobody reads why") {
  SUBCASE("an error of a role") {
    child dying{[](int) {
      net::set_level(net::level::info);
      fill_stderr();
      net::die("a role", "it is over");
    }};
    CHECK(dying.ends());
    CHECK(dying.status != 0);
  }
  SUBCASE("a broken invariant") {
    child dying{[](int) {
      set_check_handler(net::die_of_check);
      fill_stderr();
      PAXTOR_CHECK("I0", 1 + 1 == 3);
    }};
    CHECK(dying.ends());
    CHECK(WIFSIGNALED(dying.status));
  }
}

TEST_CASE("a process that must not go on says why, on stderr and in the log") {
  child dying{[](int) {
    net::set_level(net::level::info);
    net::die("a role", "it is over");
  }};
  const auto all = dying.read_all();
  CHECK(dying.ends());
  // No core dump: what a full disk ends is no fault of the program.
  CHECK(WIFEXITED(dying.status));
  CHECK(WEXITSTATUS(dying.status) == net::died_exit_status);
  CHECK(all.find("error it is over\n") != all.npos);
  CHECK(all.find("paxtor: a role: it is over; stopping this process\n") != all.npos);
  child broken{[](int) {
    set_check_handler(net::die_of_check);
    PAXTOR_CHECK("I0", 1 + 1 == 3);
  }};
  const auto words = broken.read_all();
  CHECK(broken.ends());
  CHECK(WIFSIGNALED(broken.status));
  CHECK(WTERMSIG(broken.status) == SIGABRT);
  CHECK(words.find("paxtor: broken invariant I0: 1 + 1 == 3 (") != words.npos);
}

TEST_CASE("log: a process without memory for a thread still logs, and never waits") {
  const child process{[](int done) {
    pthread_attr_t too_large;
    ::pthread_attr_init(&too_large);
    ::pthread_attr_setstacksize(&too_large, std::size_t{1} << 60U);
    ::pthread_setattr_default_np(&too_large);
    net::set_level(net::level::warn);
    net::log(net::level::warn, "without a thread");
    net::log(net::level::warn, "without a thread");
    fill_stderr();
    net::log(net::level::warn, "nobody reads this");
    say(done);
  }};
  REQUIRE(process.heard());
  CHECK(count(process.read_all(), "without a thread") == 2);
}

} // namespace logger_test
