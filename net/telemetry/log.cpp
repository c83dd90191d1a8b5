#include "net/telemetry/log.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>
#include <poll.h>
#include <pthread.h>
#include <spdlog/details/os.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <paxtor/trace.hpp>

#include "libpaxtor/base/json.hpp"
#include "libpaxtor/base/text.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::net {

namespace {

spdlog::level::level_enum spdlog_level(level how) {
  // In the order of ours.
  constexpr std::array levels{spdlog::level::trace, spdlog::level::debug, spdlog::level::info,
                              spdlog::level::warn,  spdlog::level::err,   spdlog::level::off};
  return levels[static_cast<std::size_t>(how)];
}

/// Lines that wait take at most this much; then the oldest go, and are counted.
constexpr std::size_t max_bytes = std::size_t{1} << 20;
/// What a line takes beside its text.
constexpr std::size_t line_bytes = 64;
/// The writing thread ends when it had nothing to do for so long: so no node has to end it.
constexpr std::chrono::milliseconds linger{500};

struct line {
  spdlog::log_clock::time_point when;
  level how;
  std::string text;
  /// Then `text` has the members of its object from "message" on.
  bool is_json = false;
};

/// Where log lines wait for a thread of their own, so that nobody else ever waits for whoever reads
/// them: a full pipe, a stopped terminal or a disk that hangs stops that thread alone.
///
/// Never destroyed: the thread may be in the middle of a write when the program ends.
struct queue {
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<line> waiting;
  std::size_t bytes = 0;
  std::uint64_t dropped = 0;
  bool running = false;
  bool writing = false;
  /// All that were ever used: `target` is read without the mutex.
  std::vector<std::shared_ptr<spdlog::logger>> targets;
};

std::atomic<spdlog::logger*> target{nullptr};
/// The logger that this file has made, if it has.
std::atomic<spdlog::logger*> stderr_logger{nullptr};
std::atomic<log_format> chosen_log_format{log_format::text};
std::atomic<queue*> lines{nullptr};
std::atomic<bool (*)(level, std::string_view)> diversion{nullptr};

bool writes_json_to_stderr() {
  return chosen_log_format == log_format::json;
}

bool logs_json() {
  return writes_json_to_stderr() && target == stderr_logger;
}

void write_to_stderr(std::string_view text) {
  while (!text.empty()) {
    if (const auto written = ::write(STDERR_FILENO, text.data(), text.size()); written >= 0)
      text.remove_prefix(static_cast<std::size_t>(written));
    else if (errno != EINTR)
      return;
  }
}

/// Adds `,"key":"value"`. Parsers refuse or drop a repeated key, so that one gets a final '_'.
void append_log_member(std::string& members, std::string key, std::string_view value) {
  // No value can match, because its quotes are escaped.
  while (key == "time" || key == "level" || members.find(",\"" + key + "\":") != std::string::npos)
    key += '_';
  members += ",\"" + key + "\":" + printable_json(json_text(std::string{value}));
}

/// The beginning of a line in JSON, up to its level. It takes no lock, as `gmtime` would.
std::array<char, 96> json_log_head(spdlog::log_clock::time_point when, level how) noexcept {
  const auto day = std::chrono::floor<std::chrono::days>(when);
  const std::chrono::year_month_day date{day};
  const std::chrono::hh_mm_ss time{std::chrono::floor<std::chrono::milliseconds>(when - day)};
  const auto name = spdlog::level::to_string_view(spdlog_level(how));
  std::array<char, 96> head{};
  (void)std::snprintf(
    head.data(), head.size(), R"({"time":"%04d-%02u-%02uT%02d:%02d:%02d.%03dZ","level":"%.*s")",
    static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
    static_cast<unsigned>(date.day()), static_cast<int>(time.hours().count()),
    static_cast<int>(time.minutes().count()), static_cast<int>(time.seconds().count()),
    static_cast<int>(time.subseconds().count()), static_cast<int>(name.size()), name.data());
  return head;
}

std::string json_log_line(spdlog::log_clock::time_point when, level how, std::string_view members) {
  return json_log_head(when, how).data() + std::string{members} + "}\n";
}

queue& the_queue() {
  static const bool made = [] {
    lines = new queue;
    // A child made by fork has the lines, and perhaps the locked mutex, but not the thread.
    ::pthread_atfork(nullptr, nullptr, [] {
      auto* fresh = new queue;
      lines = fresh;
    });
    return true;
  }();
  (void)made;
  return *lines.load();
}

void write(spdlog::logger& to, const line& what, std::uint64_t lost) noexcept {
  try {
    constexpr std::string_view loss = "log lines were dropped because the output was blocked";
    if (what.is_json) {
      if (lost > 0) {
        std::string members;
        append_log_member(members, "message", loss);
        append_log_member(members, "count", std::to_string(lost));
        write_to_stderr(json_log_line(what.when, level::warn, members));
      }
      return write_to_stderr(json_log_line(what.when, what.how, what.text));
    }
    if (lost > 0)
      to.log(what.when, spdlog::source_loc{}, spdlog::level::warn,
             std::string{loss} + " count=" + std::to_string(lost));
    if (const auto take = diversion.load(); take == nullptr || !take(what.how, what.text))
      to.log(what.when, spdlog::source_loc{}, spdlog_level(what.how), what.text);
  } catch (...) {
    // A full disk under the log must not stop a node.
  }
}

/// REQUIRES: a line waits, and no other thread writes.
void write_first(queue& all, std::unique_lock<std::mutex>& guard) {
  auto next = std::move(all.waiting.front());
  all.waiting.pop_front();
  all.bytes -= next.text.size() + line_bytes;
  const auto lost = std::exchange(all.dropped, 0);
  const auto last = all.waiting.empty();
  auto* to = target.load();
  all.writing = true;
  guard.unlock();
  write(*to, next, lost);
  if (last)
    to->flush();
  guard.lock();
  all.writing = false;
  all.changed.notify_all();
}

void run(queue& all) {
  ::pthread_setname_np(::pthread_self(), "px.log");
  std::unique_lock guard{all.mutex};
  while (all.changed.wait_for(guard, linger, [&all] { return !all.waiting.empty(); }))
    write_first(all, guard);
  all.running = false;
}

/// For a process that has no memory left for a thread's stack, whose lines matter most. They go
/// on waiting only if stderr would block, or has lost its reader.
void write_without_thread(queue& all, std::unique_lock<std::mutex>& guard) {
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  while (!all.waiting.empty() && ::poll(&output, 1, 0) > 0 && output.revents == POLLOUT)
    write_first(all, guard);
  all.running = false;
}

void use(std::shared_ptr<spdlog::logger> what) {
  auto& all = the_queue();
  std::lock_guard guard{all.mutex};
  if (target.load() == what.get())
    return;
  target = what.get();
  all.targets.push_back(std::move(what));
}

/// Writes to descriptor 2. spdlog's own sink holds the lock of stdio's stderr while it writes, and
/// `exit` waits for that lock: a pipe that nobody reads would keep the process from ending.
class descriptor_sink final : public spdlog::sinks::base_sink<std::mutex> {
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t formatted;
    formatter_->format(message, formatted);
    std::string text{formatted.data(), formatted.size()};
    if (coloured_ && message.color_range_end > message.color_range_start) {
      // In the order of spdlog's levels.
      constexpr std::array colours{"\033[37m",   "\033[36m",   "\033[32m", "\033[1;33m",
                                   "\033[1;31m", "\033[1;41m", ""};
      text.insert(message.color_range_end, "\033[m");
      text.insert(message.color_range_start, colours.at(static_cast<std::size_t>(message.level)));
    }
    write_to_stderr(text);
  }

  void flush_() override {}

  const bool coloured_ = ::isatty(STDERR_FILENO) != 0 && spdlog::details::os::is_color_terminal();
};

/// The program's logger, or null.
std::shared_ptr<spdlog::logger> make_or_get() {
  // Two nodes of one process may be the first at the same time.
  static std::mutex first;
  std::lock_guard guard{first};
  if (auto known = spdlog::get("paxtor"))
    return known;
  auto made = spdlog::create<descriptor_sink>("paxtor");
  made->set_pattern("%Y-%m-%dT%H:%M:%S.%eZ %^%-5l%$ %v", spdlog::pattern_time_type::utc);
  stderr_logger = made.get();
  return made;
}

/// False while the log is not open.
bool log_wants(level how) noexcept {
  const auto* to = target.load();
  return to != nullptr && to->should_log(spdlog_level(how));
}

/// Never blocks, never throws. The log is open.
void queue_line(level how, std::string text, bool is_json) noexcept {
  try {
    auto& all = the_queue();
    std::unique_lock guard{all.mutex};
    all.bytes += text.size() + line_bytes;
    all.waiting.push_back({spdlog::log_clock::now(), how, std::move(text), is_json});
    while (all.bytes > max_bytes && all.waiting.size() > 1) {
      all.bytes -= all.waiting.front().text.size() + line_bytes;
      all.waiting.pop_front();
      ++all.dropped;
    }
    try {
      if (!std::exchange(all.running, true))
        quiet_thread([&all] { run(all); }).detach();
    } catch (const std::exception&) {
      write_without_thread(all, guard);
    }
    all.changed.notify_all();
  } catch (...) {
    // No memory for a line must not stop a node.
  }
}

/// How long the end of the process waits for whoever reads its last words and log.
constexpr std::chrono::milliseconds last_patience{250};

void append_value(std::string& line, std::string_view value) {
  if (!value.empty() && value.find_first_of(" =\"\n\t") == std::string_view::npos) {
    line += value;
    return;
  }
  line += '"';
  for (auto c : value) {
    if (c == '"' || c == '\\')
      line += '\\';
    if (c == '\n')
      line += "\\n";
    else
      line += c;
  }
  line += '"';
}

void write_line(level how, std::string_view what, const std::string* node,
                std::initializer_list<fact> facts) noexcept {
  if (!log_wants(how))
    return;
  try {
    const auto trace_id = current_trace().trace_id();
    if (logs_json()) {
      std::string members;
      append_log_member(members, "message", what);
      if (node != nullptr)
        append_log_member(members, "node", *node);
      for (const auto& one : facts)
        append_log_member(members, std::string{one.key}, one.value);
      if (!trace_id.empty())
        append_log_member(members, "trace_id", trace_id);
      return queue_line(how, std::move(members), true);
    }
    std::string line{what};
    if (node != nullptr) {
      line += " node=";
      append_value(line, *node);
    }
    for (const auto& one : facts) {
      line += ' ';
      line += one.key;
      line += '=';
      append_value(line, one.value);
    }
    if (!trace_id.empty())
      line += " trace_id=" + trace_id;
    queue_line(how, printable(line), false);
  } catch (...) {
    // No memory for a line must not stop a node.
  }
}

[[noreturn]] void end_with(std::string_view words, bool fault) noexcept {
  // In a second the kernel ends the process, whatever its threads wait for.
  sigevent how{};
  how.sigev_notify = SIGEV_SIGNAL;
  how.sigev_signo = SIGKILL;
  timer_t timer{};
  itimerspec when{};
  when.it_value.tv_sec = 1;
  const auto timed = ::timer_create(CLOCK_MONOTONIC, &how, &timer) == 0
                     && ::timer_settime(timer, 0, &when, nullptr) == 0;
  // A terminal must not stop it, and a closed pipe not end it as if it were well.
  sigset_t quiet;
  sigemptyset(&quiet);
  sigaddset(&quiet, SIGTTOU);
  sigaddset(&quiet, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &quiet, nullptr);
  flush_log(last_patience);
  std::string as_json;
  try {
    if (writes_json_to_stderr()) {
      append_log_member(as_json, "message", words.substr(0, words.find_last_not_of('\n') + 1));
      words = as_json = json_log_line(spdlog::log_clock::now(), level::error, as_json);
    }
  } catch (...) {
    // Without memory, the words are written as they are.
  }
  // Nobody reads a pipe that is full, or a terminal that is stopped.
  pollfd ready{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&ready, 1, static_cast<int>(last_patience.count())) > 0) {
    [[maybe_unused]] const auto n = ::write(STDERR_FILENO, words.data(), words.size());
  }
  // By the kernel's own call: a sanitizer's _exit flushes stderr first, which the log's thread may
  // hold for ever.
  if (!fault)
    ::syscall(SYS_exit_group, died_exit_status);
  // A core dump may take its time.
  if (timed)
    ::timer_delete(timer);
  // As abort does, but without what a sanitizer's abort does before, likewise.
  sigset_t end;
  sigemptyset(&end);
  sigaddset(&end, SIGABRT);
  ::pthread_sigmask(SIG_UNBLOCK, &end, nullptr);
  ::raise(SIGABRT);
  std::abort();
}

} // namespace

void set_format(log_format format) {
  chosen_log_format = format;
}

void divert_log(bool (*take)(level how, std::string_view text)) {
  diversion = take;
}

void set_level(level least) {
  auto to = make_or_get();
  to->set_level(spdlog_level(least));
  use(std::move(to));
  static std::atomic<bool> has_warned{false};
  if (writes_json_to_stderr() && !logs_json() && log_wants(level::warn)
      && !has_warned.exchange(true))
    log(level::warn, "log_format is json, but the log is text, because the program has registered "
                     "its own spdlog logger 'paxtor': format JSON in that logger, or remove it");
}

std::string_view format_last_line(std::string_view message, std::span<char> buffer) noexcept {
  std::size_t size = 0;
  const auto append = [&](std::string_view text) {
    size += text.copy(buffer.data() + size, buffer.size() - size);
  };
  if (writes_json_to_stderr()) {
    append(json_log_head(spdlog::log_clock::now(), level::error).data());
    append(R"(,"message":")");
    for (const char& byte : message) {
      if (byte == '"' || byte == '\\')
        append("\\");
      append({&byte, 1});
    }
    append("\"}");
  } else {
    append(message);
  }
  append("\n");
  return {buffer.data(), size};
}

bool flush_log(std::chrono::milliseconds patience) noexcept {
  auto& all = the_queue();
  std::unique_lock guard{all.mutex};
  return all.changed.wait_for(guard, patience,
                              [&all] { return all.waiting.empty() && !all.writing; });
}

bool parse_level(std::string_view text, level& out) {
  // In the order of the levels.
  constexpr std::array<std::string_view, 6> names{"trace", "debug", "info", "warn", "error", "off"};
  const auto found = std::find(names.begin(), names.end(), text);
  if (found == names.end())
    return false;
  out = static_cast<level>(found - names.begin());
  return true;
}

void log(level how, std::string_view what, std::initializer_list<fact> facts) noexcept {
  write_line(how, what, nullptr, facts);
}

void logger::write(level how, std::string_view what,
                   std::initializer_list<fact> facts) const noexcept {
  write_line(how, what, &node_, facts);
}

void log_limiter::log(level how, std::string_view what,
                      std::initializer_list<fact> facts) noexcept {
  ++count_;
  auto now = std::chrono::steady_clock::now();
  if (now < next_) {
    ++left_out_;
    return;
  }
  next_ = now + every_;
  if (left_out_ == 0) {
    net::log(how, what, facts);
    return;
  }
  try {
    net::log(how, std::string{what} + " (and " + std::to_string(left_out_) + " more like it)",
             facts);
  } catch (...) {
    net::log(how, what, facts);
  }
  left_out_ = 0;
}

namespace {

[[noreturn]] void end_for(std::string_view who, std::string_view why, bool fault) noexcept {
  log(level::error, why);
  std::string shown_who;
  std::string shown_why;
  try {
    who = shown_who = printable(who);
    why = shown_why = printable(why);
  } catch (...) {
    // Without memory, the words are written as they are.
  }
  std::array<char, 1024> words{};
  const auto size =
    std::snprintf(words.data(), words.size(), "paxtor: %.*s: %.*s; stopping this process\n",
                  static_cast<int>(std::min<std::size_t>(who.size(), 200)), who.data(),
                  static_cast<int>(std::min<std::size_t>(why.size(), 700)), why.data());
  end_with({words.data(), std::min(static_cast<std::size_t>(std::max(size, 0)), words.size() - 1)},
           fault);
}

} // namespace

void die(std::string_view who, std::string_view why) noexcept {
  end_for(who, why, false);
}

void die_of_check(std::string_view invariant, std::string_view expression, std::string_view file,
                  int line) {
  std::array<char, 1024> words{};
  const auto size = std::snprintf(
    words.data(), words.size(),
    "paxtor: broken invariant %.*s: %.*s (%.*s:%d); stopping this process\n",
    static_cast<int>(invariant.size()), invariant.data(), static_cast<int>(expression.size()),
    expression.data(), static_cast<int>(file.size()), file.data(), line);
  end_with({words.data(), std::min(static_cast<std::size_t>(std::max(size, 0)), words.size() - 1)},
           true);
}

void die(std::string_view who, const std::exception_ptr& problem) noexcept {
  try {
    std::rethrow_exception(problem);
  } catch (const std::exception& e) {
    end_for(who, e.what(), true);
  } catch (...) {
    end_for(who, "an exception that is not a std::exception", true);
  }
}

} // namespace paxtor::net
