#include "actors/config/data_dir.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include <paxtor/error.hpp>

#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/base/json.hpp"
#include "libpaxtor/storage/directory_sync.hpp"
#include "libpaxtor/storage/side_note.hpp"
#include "net/telemetry/log.hpp"
#include "net/transport/quiet_thread.hpp"

namespace paxtor::actors {

namespace {

using nlohmann::json;

constexpr int format = 1;
constexpr const char* lock_name = "/lock";
constexpr const char* lives_name = "/lives.json";
constexpr std::size_t max_file_bytes = 1 << 20;

caf::error cannot(const std::string& what) {
  return make_error(errc::cannot_open, what);
}

std::string system_says() {
  return std::strerror(errno);
}

/// File systems whose locks are another machine's word, or nobody's.
bool is_remote(int fd) {
  struct statfs about {};
  if (::fstatfs(fd, &about) != 0)
    return true;
  switch (static_cast<std::uint32_t>(about.f_type)) {
    case 0x6969:     // NFS
    case 0x517B:     // SMB
    case 0xFE534D42: // SMB2
    case 0xFF534D42: // CIFS
    case 0x65735546: // FUSE
    case 0x01021997: // 9p
    case 0x00C36400: // Ceph
    case 0x0BD00BD0: // Lustre
    case 0x01161970: // GFS2
    case 0x7461636F: // OCFS2
    case 0x47504653: // GPFS
    case 0x6B414653: // AFS
      return true;
    default:
      return false;
  }
}

std::string first_line(const std::string& file) {
  std::ifstream in{file};
  std::string result;
  std::getline(in, result);
  return result;
}

caf::error in_use(const std::string& path, const std::string& advice) {
  const auto who = first_line(path + lock_name);
  return cannot("the data directory " + path + " is in use by "
                + (who.empty() ? "another process" : who) + "; " + advice);
}

std::string identity_of(int fd) {
  struct stat about {};
  if (::fstat(fd, &about) != 0)
    return {};
  return first_line("/etc/machine-id") + "/" + std::to_string(about.st_dev) + "/"
         + std::to_string(about.st_ino);
}

/// The number of a file that is gone is given again, so its birth belongs to it.
std::string born(const std::string& file) {
  try {
    return "/" + std::to_string(storage::identify(file).born_ns);
  } catch (const std::exception&) {
    return "/0";
  }
}

std::string this_boot() {
  return first_line("/proc/sys/kernel/random/boot_id");
}

/// Whether the machine's id tells it from all others. A container reads that of its image, on
/// whatever machine it runs.
bool knows_machine() {
  std::error_code unknown;
  constexpr std::string_view first_namespace = "pid:[4026531836]"; // PROC_PID_INIT_INO of Linux
  return std::filesystem::read_symlink("/proc/self/ns/pid", unknown) == first_namespace
         && !first_line("/etc/machine-id").empty();
}

/// Machine, inode and birth. Devices may have other numbers after each boot.
std::string without_device(const std::string& identity) {
  const auto device = identity.find('/');
  const auto rest = identity.find('/', device + 1);
  return rest == std::string::npos ? identity : identity.substr(0, device) + identity.substr(rest);
}

/// Another disk was mounted over the directory since `fd` was opened: what lies there now is not
/// this node's. A lock file that is gone says nothing.
bool is_covered(const std::string& lock, int fd) {
  struct stat there {};
  struct stat ours {};
  return ::stat(lock.c_str(), &there) == 0 && ::fstat(fd, &ours) == 0
         && (there.st_dev != ours.st_dev || there.st_ino != ours.st_ino);
}

/// Files of releases up to 0.3.0 have none.
std::string checksum_of_lives(json all) {
  all.erase("checksum");
  return to_hex(sha256(json_text(all)));
}

/// Null if the file is damaged, or is larger or deeper than any that a node writes. None if it
/// cannot be read.
std::optional<json> read_lives(const std::string& file) {
  constexpr std::size_t max_depth = 8;
  std::error_code problem;
  const auto size = std::filesystem::file_size(file, problem);
  std::string text(problem || size > max_file_bytes ? 0 : size, '\0');
  if (problem || !std::ifstream{file}.read(text.data(), std::ssize(text)))
    return std::nullopt;
  if (find_too_deep(text, max_depth) != std::string::npos)
    return json{};
  auto all = json::parse(text, nullptr, false);
  if (!all.is_object() || (all.contains("checksum") && all["checksum"] != checksum_of_lives(all)))
    return json{};
  return all;
}

std::optional<node_life> life_from(const json& value) {
  if (!value.is_object() || !value.contains("node") || !value["node"].is_string()
      || !value.contains("secret") || !value["secret"].is_string())
    return std::nullopt;
  node_life result;
  result.node = node_id{std::strtoull(value["node"].get<std::string>().c_str(), nullptr, 10)};
  auto secret = from_hex(value["secret"].get<std::string>());
  if (!secret || !result.node.valid())
    return std::nullopt;
  result.secret = std::move(*secret);
  result.name = text_in(value, "name");
  result.joined = value.value("joined", json(true)) != json(false);
  return result;
}

bool write_all(int fd, const std::string& text) {
  for (std::size_t done = 0; done < text.size();) {
    const auto n = ::write(fd, text.data() + done, text.size() - done);
    if (n < 0 && errno == EINTR)
      continue;
    if (n <= 0)
      return false;
    done += static_cast<std::size_t>(n);
  }
  return true;
}

} // namespace

caf::expected<std::unique_ptr<data_dir>> data_dir::open(const std::string& path,
                                                        const std::string& node_name) {
  if (!storage::create_synced_directory(path, 0700))
    return cannot("the data directory " + path + " cannot be created: " + system_says());
  const auto file = path + lock_name;
  const int fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0)
    return cannot("the data directory " + path + " cannot be used: " + file + ": " + system_says());
  std::unique_ptr<data_dir> result{new data_dir{path, fd}};
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK)
      return cannot("the data directory " + path + " cannot be locked: " + system_says());
    return in_use(path, "stop that process, or give each node its own directory");
  }
  result->identity_ = identity_of(fd) + born(file);
  // For the error above, of whoever comes next.
  const auto line = "process " + std::to_string(::getpid()) + " (node " + node_name + ")\n";
  if (::ftruncate(fd, 0) != 0 || ::pwrite(fd, line.data(), line.size(), 0) < 0)
    return cannot("the data directory " + path + " cannot be written: " + system_says());
  if (auto error = result->load())
    return error;
  return result;
}

std::string data_dir::owner_of(const std::string& path) {
  if (path.empty())
    return {};
  const auto all = read_lives(path + lives_name).value_or(json{});
  return all.is_object() ? text_in(all, "node") : std::string{};
}

data_dir::~data_dir() {
  {
    std::lock_guard guard{mutex_};
    closing_ = true;
  }
  changed_.notify_all();
  if (writer_.joinable())
    writer_.join();
  ::close(lock_);
}

caf::error data_dir::load() {
  const auto file = path_ + lives_name;
  std::error_code problem;
  if (!std::filesystem::exists(file, problem))
    return problem ? cannot(file + " cannot be read: " + problem.message()) : caf::error{};
  const auto content = read_lives(file);
  if (!content)
    return cannot(file + " cannot be read: " + system_says());
  const auto& all = *content;
  // Without its secrets the node proves no end, which is safe. So it need not wait for an operator.
  const auto damaged = [&] {
    forgotten_ = file + " is damaged";
    return caf::error{};
  };
  if (!all.is_object() || !all.contains("format"))
    return damaged();
  if (all["format"] != format)
    return cannot(file + " has format " + json_text(all["format"])
                  + ", and this version reads 1; move it away to start without it: the locks of "
                    "the previous process are then freed after the ttl, strict locks only by "
                    "'paxtor release --force'");
  if (!all.contains("lives") || !all["lives"].is_array())
    return damaged();
  owner_ = text_in(all, "node");
  std::vector<node_life> lives;
  for (const auto& one : all["lives"]) {
    auto life = life_from(one);
    if (!life)
      return damaged();
    lives.push_back(std::move(*life));
  }
  if (lives.empty())
    return {};
  const auto lock = text_in(all, "lock");
  const auto boot = text_in(all, "boot");
  if (!proves_ends())
    forgotten_ = "it is on a network file system, where file locks are unreliable";
  else if (boot != this_boot() && !knows_machine())
    forgotten_ =
      "it was last used before a reboot, and a container cannot tell whether on this machine";
  else if (boot == this_boot() ? lock != identity_
                               : without_device(lock) != without_device(identity_))
    forgotten_ = "it was copied or restored, or its lock file was recreated";
  else
    ended_ = std::move(lives);
  return {};
}

caf::error data_dir::save() {
  // The lives as they are now, so a later write never brings back an earlier state.
  std::lock_guard alone{disk_};
  if (is_covered(path_ + lock_name, lock_))
    return cannot("the data directory " + path_
                  + " has been replaced since startup: was a disk mounted there?");
  json all{
    {"format", format}, {"lock", identity_}, {"boot", this_boot()}, {"lives", json::array()}};
  {
    std::lock_guard guard{mutex_};
    all["node"] = owner_;
    for (const auto* list : {&ended_, &own_})
      for (const auto& one : *list)
        all["lives"].push_back({{"node", std::to_string(one.node.value)},
                                {"secret", to_hex(one.secret)},
                                {"name", one.name},
                                {"joined", one.joined}});
  }
  all["checksum"] = checksum_of_lives(all);
  return replace(path_ + lives_name, json_text(all) + "\n");
}

caf::error data_dir::replace(const std::string& file, const std::string& text) const {
  const auto fresh = file + ".new";
  const int fd = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0)
    return cannot(fresh + " cannot be written: " + system_says());
  const bool written = write_all(fd, text) && ::fsync(fd) == 0;
  const auto why = system_says();
  ::close(fd);
  if (!written || ::rename(fresh.c_str(), file.c_str()) != 0)
    return cannot(file + " cannot be written: " + (written ? system_says() : why));
  if (const int dir = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); dir >= 0) {
    ::fsync(dir);
    ::close(dir);
  }
  return {};
}

bool data_dir::proves_ends() const {
  return !is_remote(lock_);
}

bool data_dir::may_renumber_inodes() const {
  struct statfs about {};
  if (::fstatfs(lock_, &about) != 0)
    return true;
  switch (static_cast<std::uint32_t>(about.f_type)) {
    case 0x01021997: // 9p, and the volumes of gVisor
    case 0x65735546: // FUSE, and virtiofs
    case 0x786F4256: // VirtualBox's shared folders
    case 0x517B:     // SMB
    case 0xFE534D42: // SMB2
    case 0xFF534D42: // CIFS
    case 0x4D44:     // FAT
    case 0x2011BAB0: // exFAT
      return true;
    default:
      return false;
  }
}

std::vector<node_life> data_dir::ended() const {
  std::lock_guard guard{mutex_};
  return ended_;
}

caf::error data_dir::begin(node_life life) {
  {
    std::lock_guard guard{mutex_};
    owner_ = life.name;
    life.joined = false;
    own_.assign(1, std::move(life));
    while (ended_.size() + own_.size() > max_lives_kept) {
      const auto idle = std::ranges::find(ended_, false, &node_life::joined);
      ended_.erase(idle != ended_.end() ? idle : ended_.begin());
    }
  }
  return save();
}

void data_dir::joined() {
  std::lock_guard guard{mutex_};
  for (auto& life : own_)
    life.joined = true;
  save_soon();
}

void data_dir::forget(node_id node) {
  std::lock_guard guard{mutex_};
  const auto is_it = [&](const node_life& x) { return x.node == node; };
  if (std::erase_if(ended_, is_it) + std::erase_if(own_, is_it) > 0)
    save_soon();
}

void data_dir::save_revocations(std::string pem) {
  std::lock_guard guard{mutex_};
  unsaved_revocations_ = std::move(pem);
  save_soon();
}

void data_dir::save_soon() {
  unsaved_ = true;
  // The agent calls this, on the transport's thread perhaps: a disk that hangs must not cut the
  // links.
  try {
    if (!writer_.joinable())
      writer_ = net::quiet_thread([this] { run(); });
  } catch (const std::runtime_error&) {
    return;
  }
  changed_.notify_all();
}

void data_dir::run() {
  ::pthread_setname_np(::pthread_self(), "px.data_dir");
  std::unique_lock guard{mutex_};
  for (;;) {
    changed_.wait(guard, [this] { return unsaved_ || closing_; });
    if (!std::exchange(unsaved_, false))
      return;
    const auto revocations = std::exchange(unsaved_revocations_, std::nullopt);
    guard.unlock();
    if (const auto file = revocations_file(path_); revocations && revocations->empty())
      ::unlink(file.c_str());
    else if (const auto error = revocations ? replace(file, *revocations) : caf::error{})
      net::log(net::level::warn, "a restart will not detect an older revocation list",
               {{"why", describe(error)}});
    // If it cannot be written it is certified again next time, which does no harm.
    (void)save();
    guard.lock();
  }
}

caf::expected<net::channel> visit_data_dir(const std::string& path) {
  std::error_code problem;
  if (!std::filesystem::is_directory(path, problem))
    return cannot(path + " is not a directory" + (problem ? ": " + problem.message() : ""));
  net::channel lock{::open((path + lock_name).c_str(), O_RDONLY | O_CLOEXEC)};
  if (lock.fd() < 0 && errno != ENOENT)
    return cannot(path + lock_name + " cannot be read: " + system_says());
  if (lock.fd() >= 0 && ::flock(lock.fd(), LOCK_SH | LOCK_NB) != 0)
    return in_use(path, "stop that process first");
  return lock;
}

} // namespace paxtor::actors
