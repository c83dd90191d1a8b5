#include "test/storm/node.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>

#include <fcntl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "test/storm/deadly.hpp"
#include "test/storm/lan.hpp"
#include "tools/cli/exit_status.hpp"
#include "tools/cli/text.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

namespace {

namespace fs = std::filesystem;

/// Large saves let the log grow to the 64 MiB at which a voter takes a snapshot.
constexpr const char* disk_size = "size=192m";
/// How long after a fault an end may be its work.
constexpr std::chrono::seconds aftermath{15};
/// Before a node that ended by itself is started again.
constexpr std::chrono::milliseconds breath{500};
/// As in actors/client/watchdog.hpp.
constexpr int watchdog_status = 70;
constexpr std::size_t most_words = 2000;

std::string text_of(const std::string& path) {
  std::ifstream in{path, std::ios::binary};
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

/// Runs a command to its end. False: it failed.
bool run(const std::vector<std::string>& command) {
  return tools::process{command}.wait(std::chrono::seconds{10}) == 0;
}

std::string count(boot_time time) {
  return std::to_string(time.count());
}

} // namespace

journal::journal(const std::string& path) : file_(std::fopen(path.c_str(), "ae")) {
  if (file_ == nullptr)
    throw std::runtime_error(path + ": " + std::strerror(errno));
}

journal::~journal() {
  std::fclose(file_);
}

void journal::write(const std::string& line) {
  std::fputs((line + "\n").c_str(), file_);
  std::fflush(file_);
}

std::vector<std::string> lines_of(const std::string& path) {
  return tools::split(text_of(path), '\n');
}

node::node(machine at, const setup& how, std::string voters, journal& events)
    : at_(std::move(at)), how_(how), voters_(std::move(voters)), events_(events) {
  const auto disk = file("disk-" + at_.name);
  fs::create_directories(disk);
  if (at_.store == store_kind::disk) {
    disk_ = std::make_unique<tools::loop_disk>(file("image-" + at_.name), disk);
    no_disk_ = disk_->why();
  }
  if (at_.store == store_kind::small
      && mount("tmpfs", disk.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, disk_size) != 0)
    throw std::runtime_error("a small disk on " + disk + ": " + std::strerror(errno));
}

std::string node::life() const {
  return at_.name + "." + std::to_string(number_);
}

std::vector<std::string> node::lives() const {
  std::vector<std::string> result;
  for (int i = 1; i <= number_; ++i)
    result.push_back(at_.name + "." + std::to_string(i));
  return result;
}

std::string node::records_of(const std::string& life) const {
  return file(life + ".records");
}

tools::node_launch node::command() const {
  tools::node_launch result{how_.program, "node", at_.name, voters_, {}, {"--first-start"}};
  // Less than the large saves take, so voters read their disks and copy from each other.
  result.flags.insert(result.flags.end(), {"--state-cache", "1MiB"});
  // The default is more than these disks hold, so the bank could save nothing.
  result.flags.insert(result.flags.end(), {"--disk-reserve", "16MiB"});
  if (!at_.voter()) {
    result.program = tools::own_program();
    result.command = "worker";
    result.flags = {"--records",      records_of(life()),
                    "--stamp",        sign_->file(),
                    "--author",       life(),
                    "--keys",         std::to_string(how_.keys),
                    "--names",        std::to_string(how_.names),
                    "--join-timeout", "20s",
                    "--listen",       at_.address + ":" + std::to_string(node_port)};
    if (!how_.adopts)
      result.flags.emplace_back("--no-adopt");
  }
  result.flags.insert(result.flags.end(), {"--ttl", how_.ttl, "--log-level", "warn",
                                           "--guardian-program", how_.guardian});
  result.flags.insert(result.flags.end(), how_.links.begin(), how_.links.end());
  if (at_.strict || at_.store == store_kind::disk || at_.store == store_kind::small)
    result.data_dir = store();
  // Its stderr goes into a file of its own.
  result.wrapper = {"sh", "-c", "exec \"$@\" 2>>\"$0\"", file(life() + ".err")};
  const auto place = on(at_);
  result.wrapper.insert(result.wrapper.end(), place.begin(), place.end());
  return result;
}

void node::prepare_store() {
  if (std::exchange(lost_, false)) {
    fs::remove_all(store());
    copy_ = copying::none;
  } else if (copy_ == copying::wanted && whole_disk()) {
    disk_->keep();
    copy_ = copying::made;
  } else if (copy_ == copying::wanted) {
    fs::remove_all(copy());
    copy_ = run({"cp", "-a", store(), copy()}) ? copying::made : copying::none;
  } else if (copy_ == copying::due) {
    if (whole_disk()) {
      disk_->roll_back();
      ++disks_rolled_back_;
    } else {
      // A disk that is full holds a part of it at most, which is no store either.
      (void)run({"sh", "-c", way_->script, copy(), store()});
    }
    copy_ = copying::put_back;
  }
}

void node::start() {
  prepare_store();
  ++number_;
  back_at_.reset();
  ready_ = paused_ = killed_ = leaving_ = false;
  if (!at_.voter())
    sign_ = std::make_unique<tools::life_sign>(how_.work);
  tools::process_options options;
  options.pipe_stdin = true;
  child_ = tools::launch(command(), options);
}

void node::look(boot_time now) {
  if (!child_) {
    if (back_at_ && *back_at_ <= now)
      start();
    return;
  }
  // Before its end is judged: it may have met the full disk since the last look.
  if (full_)
    last_full_ = now;
  const auto status = child_->wait(milliseconds{0});
  if (!at_.voter() && fs::remove(crash_mark(records_of(life())))) {
    killed_ = true;
    ++poisoned_;
  }
  if (status) {
    ended(*status, now);
    return;
  }
  if (!ready_) {
    if (const auto said = child_->read_json(milliseconds{0}); said && said->value("ready", false)) {
      ready_ = true;
      if (copy_ == copying::made)
        copy_ = copying::outdated;
      // A whole disk shows nothing: it may join before the voter that remembers is linked.
      if (!whole_disk())
        votes();
      if (on_ready)
        on_ready();
    }
  }
}

void node::ended(int status, boot_time now) {
  // The last sign of life, not when somebody looked: that may be late, and its heirs are not.
  const auto seen = sign_ ? sign_->last() : now;
  events_.write("dead " + life() + " " + count(seen.count() > 0 ? seen : now) + " "
                + std::to_string(status));
  child_.reset();
  // Orphans that were stopped with it.
  for (const auto pid : guardians_paused_)
    ::kill(pid, SIGCONT);
  guardians_paused_.clear();
  const bool was_ready = std::exchange(ready_, false);
  const bool was_paused = std::exchange(paused_, false);
  // A guardian kills a node that is stopped beyond its lease.
  const bool outlived_lease = status == watchdog_status || status == 128 + SIGKILL;
  if (killed_ || (leaving_ && status == tools::exit_ok)) {
    // As was wanted.
  } else if (copy_ == copying::put_back && status == tools::exit_unavailable
             && last_words().find("was not joined within") == std::string::npos) {
    ++stores_refused_;
    lost_ = true;
  } else if (now - last_full_ < aftermath) {
    ++full_ends_;
  } else if (outlived_lease
             && (was_paused || now - last_starved_ < aftermath || stalled_lately(now))) {
    ++watchdog_ends_;
  } else if (status == tools::exit_unavailable && !was_ready) {
    ++joins_given_up_;
  } else {
    crashes_.push_back(life() + " ended with status " + std::to_string(status)
                       + ", and nobody had killed it: " + last_words());
  }
  if (!back_at_ && !away_)
    back_at_ = now + breath;
}

bool node::stalled_lately(boot_time now) const {
  if (at_.voter())
    return false;
  history_reader reader;
  reader.read_worker(life(), lines_of(records_of(life())));
  const auto lives = reader.finish(now).lives;
  const auto& freezes = lives.at(life()).freezes;
  return std::any_of(freezes.begin(), freezes.end(),
                     [&](const freeze& one) { return now - one.until < aftermath; });
}

std::string node::last_words() const {
  auto words = text_of(file(life() + ".err"));
  if (words.size() > most_words)
    words.erase(0, words.size() - most_words);
  return words;
}

void node::signal_guardians(int number) {
  for (const auto pid : tools::guardians_of(child_->pid()))
    ::kill(pid, number);
}

void node::pause(bool guardian_too) {
  if (!running() || paused_)
    return;
  if (guardian_too) {
    guardians_paused_ = tools::guardians_of(child_->pid());
    signal_guardians(SIGSTOP);
  }
  events_.write("stop " + life() + " " + count(tools::boot_now()));
  child_->signal(SIGSTOP);
  paused_ = true;
}

void node::resume() {
  if (!running() || !paused_)
    return;
  child_->signal(SIGCONT);
  events_.write("cont " + life() + " " + count(tools::boot_now()));
  paused_ = false;
  last_starved_ = tools::boot_now();
  for (const auto pid : guardians_paused_)
    ::kill(pid, SIGCONT);
  guardians_paused_.clear();
}

void node::kill(bool guardian_too, boot_time back_at) {
  back_at_ = back_at;
  if (!running())
    return;
  killed_ = true;
  if (guardian_too)
    signal_guardians(SIGKILL);
  child_->signal(SIGKILL);
}

void node::lose(bool guardian_too, boot_time back_at) {
  lost_ = true;
  kill(guardian_too, back_at);
}

void node::copy_store(const restore_way& how) {
  const bool can = how.script != nullptr || no_disk_.empty();
  way_ = can ? &how : &restore_ways.front();
  copy_ = copying::wanted;
  kill(false, tools::boot_now());
}

void node::restore() {
  if (copy_ != copying::outdated)
    return;
  copy_ = whole_disk() ? copying::kept : copying::due;
  if (copy_ == copying::due)
    kill(false, tools::boot_now());
}

void node::roll_back() {
  if (copy_ != copying::kept)
    return;
  copy_ = copying::due;
  kill(false, boot_time::max());
}

void node::votes() {
  if (copy_ != copying::put_back)
    return;
  wrong_.push_back(life() + " votes with a store that was put back " + way_->name);
  copy_ = copying::none;
}

void node::leave(boot_time back_at) {
  back_at_ = back_at;
  if (!running())
    return;
  // Before it has joined it may die of the signal, or see no end of its input.
  killed_ = killed_ || !ready_;
  leaving_ = true;
  if (!ready_)
    child_->signal(SIGKILL);
  else if (at_.voter())
    child_->signal(SIGTERM);
  else
    child_->close_stdin();
}

void node::fill_disk() {
  full_ = true;
  const int fd = open(file("disk-" + at_.name + "/ballast").c_str(),
                      O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (fd < 0)
    return;
  for (std::size_t size = 1 << 16; size >= 512; size /= 2) {
    const std::string page(size, 'x');
    while (write(fd, page.data(), page.size()) == static_cast<ssize_t>(page.size()))
      ;
  }
  close(fd);
}

void node::empty_disk() {
  full_ = false;
  last_full_ = tools::boot_now();
  unlink(file("disk-" + at_.name + "/ballast").c_str());
}

void node::come_back(boot_time now) {
  if (!running())
    back_at_ = now;
}

void node::crash() {
  if (running())
    child_->signal(SIGABRT);
}

} // namespace paxtor::storm
