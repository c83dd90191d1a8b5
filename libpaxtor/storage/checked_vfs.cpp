#include "libpaxtor/storage/checked_vfs.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstring>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <sqlite3.h>

#include "libpaxtor/storage/db_error.hpp"
#include "libpaxtor/storage/file_bytes.hpp"

namespace paxtor::storage {

namespace {

// https://www.sqlite.org/fileformat2.html
constexpr std::uint64_t db_header_bytes = 100;
constexpr std::uint64_t wal_header_bytes = 32;
constexpr std::uint64_t wal_frame_header_bytes = 24;

/// A read that fails, or gives a wrong page, is tried again after each of these pauses.
constexpr std::array<std::chrono::milliseconds, 2> reread_pauses{std::chrono::milliseconds{1},
                                                                 std::chrono::milliseconds{20}};

/// The first error since the last `throw_vfs_error`.
std::optional<db_error>& vfs_error() {
  thread_local std::optional<db_error> error;
  return error;
}

int report(const db_error& error, int code) {
  if (!vfs_error())
    vfs_error() = error;
  return code;
}

/// Where the pages lie in a file.
struct page_layout {
  std::uint64_t first_offset = 0;
  std::uint64_t stride = db_page_bytes;

  [[nodiscard]] std::uint64_t offset_of(std::uint64_t page) const {
    return first_offset + page * stride;
  }
  /// How many pages end at this offset or before it.
  [[nodiscard]] std::uint64_t ending_by(std::uint64_t offset) const {
    const auto first_end = first_offset + db_page_bytes;
    return offset < first_end ? 0 : (offset - first_end) / stride + 1;
  }
  /// How many pages begin before this offset.
  [[nodiscard]] std::uint64_t beginning_before(std::uint64_t offset) const {
    return offset <= first_offset ? 0 : (offset - first_offset - 1) / stride + 1;
  }
};

/// One open file. Only the thread that uses its connection uses it.
class checked_file {
public:
  checked_file(const sqlite3_vfs& base, std::string path, page_file kind)
      : memory_(static_cast<std::size_t>(base.szOsFile) / sizeof(std::max_align_t) + 1),
        path_(std::move(path)),
        kind_(kind),
        layout_(kind == page_file::wal ? page_layout{wal_header_bytes + wal_frame_header_bytes,
                                                     wal_frame_header_bytes + db_page_bytes}
                                       : page_layout{}) {}

  [[nodiscard]] sqlite3_file* real() { return reinterpret_cast<sqlite3_file*>(memory_.data()); }

  /// Null: the file is no database or WAL, and is not checked.
  std::shared_ptr<page_sums> sums;
  /// A database before `attach_sums`. Only the program's auto extensions run statements then.
  bool opening = false;

  [[nodiscard]] int refuse_extension() const {
    return report(db_error{path_
                           + ": this program's SQLite has an auto extension that reads or writes "
                             "each database: let it skip the files in the data directory"},
                  SQLITE_AUTH);
  }

  int read(char* bytes, std::uint64_t size, std::uint64_t offset) {
    if (opening && offset + size > db_header_bytes) // An immutable file is read without a lock.
      return refuse_extension();
    auto outcome = read_once(bytes, size, offset);
    for (const auto pause : reread_pauses) {
      if (!outcome.error)
        break;
      std::this_thread::sleep_for(pause);
      outcome = read_once(bytes, size, offset);
    }
    return outcome.error ? report(*outcome.error, SQLITE_IOERR_READ) : outcome.code;
  }

  int write(std::string_view bytes, std::uint64_t offset) {
    if (sums && kind_ == page_file::database)
      sums->begin_checkpoint();
    const auto code = real()->pMethods->xWrite(real(), bytes.data(), static_cast<int>(bytes.size()),
                                               static_cast<sqlite3_int64>(offset));
    if (!sums)
      return code;
    const auto first = layout_.ending_by(offset);
    if (code == SQLITE_OK && offset == layout_.offset_of(first) && bytes.size() == db_page_bytes)
      sums->on_written(kind_, first, bytes);
    else
      sums->forget(kind_, first, layout_.beginning_before(offset + bytes.size()));
    return code;
  }

  int truncate(sqlite3_int64 size) {
    if (sums && kind_ == page_file::database)
      sums->begin_checkpoint();
    const auto code = real()->pMethods->xTruncate(real(), size);
    if (sums && code == SQLITE_OK)
      sums->on_truncated(kind_, layout_.ending_by(static_cast<std::uint64_t>(size)));
    return code;
  }

  int sync(int flags) {
    const auto code = real()->pMethods->xSync(real(), flags);
    if (sums && kind_ == page_file::database && code == SQLITE_OK)
      sums->end_checkpoint();
    return code;
  }

private:
  struct read_outcome {
    int code = SQLITE_OK;
    std::optional<db_error> error{};
  };

  read_outcome read_unchecked(char* bytes, std::uint64_t size, std::uint64_t offset) {
    const auto code = real()->pMethods->xRead(real(), bytes, static_cast<int>(size),
                                              static_cast<sqlite3_int64>(offset));
    if (code == SQLITE_OK || code == SQLITE_IOERR_SHORT_READ)
      return {code};
    int number = 0;
    real()->pMethods->xFileControl(real(), SQLITE_FCNTL_LAST_ERRNO, &number);
    return {code, read_error(path_, number != 0 ? number : EIO)};
  }

  read_outcome read_once(char* bytes, std::uint64_t size, std::uint64_t offset) {
    const auto first = layout_.ending_by(offset);
    const auto end = layout_.beginning_before(offset + size);
    // SQLite reads the header without a lock, and again with its page.
    const bool only_header = kind_ == page_file::database && offset + size <= db_header_bytes;
    if (!sums || first >= end || only_header)
      return read_unchecked(bytes, size, offset);
    const auto from = std::min(offset, layout_.offset_of(first));
    const auto to = std::max(offset + size, layout_.offset_of(end - 1) + db_page_bytes);
    // A part of a page is checked with the rest of that page.
    std::string wider(to - from > size ? to - from : 0, '\0');
    auto* const target = wider.empty() ? bytes : wider.data();
    auto outcome = read_unchecked(target, to - from, from);
    for (auto page = first; page < end && !outcome.error; ++page) {
      const std::string_view content{target + (layout_.offset_of(page) - from), db_page_bytes};
      const bool beyond_end = outcome.code != SQLITE_OK && !sums->knows(kind_, page);
      if (!beyond_end && !sums->check(kind_, page, content))
        outcome.error.emplace(path_ + ": page " + std::to_string(page + 1)
                                + " does not match its checksum",
                              db_fault::bad_page);
    }
    if (wider.empty() || outcome.error)
      return outcome;
    if (outcome.code != SQLITE_OK) // The file may end behind the part that was asked for.
      return read_unchecked(bytes, size, offset);
    std::memcpy(bytes, target + (offset - from), size);
    return outcome;
  }

  /// The file object of the system's own VFS.
  std::vector<std::max_align_t> memory_;
  std::string path_;
  page_file kind_;
  page_layout layout_;
};

/// What SQLite allocates for an open file.
struct file_handle {
  sqlite3_file base;
  checked_file* file;
};

checked_file& checked(sqlite3_file* handle) {
  return *reinterpret_cast<file_handle*>(handle)->file;
}

checked_file& database_of(sqlite3* db) {
  sqlite3_file* handle = nullptr;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &handle);
  return checked(handle);
}

/// No exception may pass through SQLite.
template <class Body>
int as_result_code(Body body) noexcept {
  try {
    return body();
  } catch (const db_error& error) {
    return report(error, SQLITE_IOERR);
  } catch (const std::bad_alloc&) {
    return SQLITE_IOERR_NOMEM;
  }
}

/// Calls the same method of the real file.
template <auto Method, class... Args>
auto pass_to_file(sqlite3_file* handle, Args... args) {
  auto* real = checked(handle).real();
  return (real->pMethods->*Method)(real, args...);
}

int lock_checked_file(sqlite3_file* handle, int level) {
  if (checked(handle).opening)
    return as_result_code([&] { return checked(handle).refuse_extension(); });
  return pass_to_file<&sqlite3_io_methods::xLock>(handle, level);
}

int control_checked_file(sqlite3_file* handle, int operation, void* argument) {
  // SQLite skips a pragma that the file claims to have handled.
  if (checked(handle).opening)
    return operation == SQLITE_FCNTL_PRAGMA ? SQLITE_OK : SQLITE_NOTFOUND;
  return pass_to_file<&sqlite3_io_methods::xFileControl>(handle, operation, argument);
}

constexpr sqlite3_io_methods make_file_methods(bool shares_memory) {
  using io = sqlite3_io_methods;
  io methods{};
  // Version 3 would map the file, and pass by the checks.
  methods.iVersion = shares_memory ? 2 : 1;
  methods.xClose = [](sqlite3_file* handle) {
    const std::unique_ptr<checked_file> file{&checked(handle)};
    return file->real()->pMethods->xClose(file->real());
  };
  methods.xRead = [](sqlite3_file* handle, void* bytes, int size, sqlite3_int64 offset) {
    return as_result_code([&] {
      return checked(handle).read(static_cast<char*>(bytes), static_cast<std::uint64_t>(size),
                                  static_cast<std::uint64_t>(offset));
    });
  };
  methods.xWrite = [](sqlite3_file* handle, const void* bytes, int size, sqlite3_int64 offset) {
    return as_result_code([&] {
      return checked(handle).write(
        {static_cast<const char*>(bytes), static_cast<std::size_t>(size)},
        static_cast<std::uint64_t>(offset));
    });
  };
  methods.xTruncate = [](sqlite3_file* handle, sqlite3_int64 size) {
    return as_result_code([&] { return checked(handle).truncate(size); });
  };
  methods.xSync = [](sqlite3_file* handle, int flags) {
    return as_result_code([&] { return checked(handle).sync(flags); });
  };
  methods.xFileSize = pass_to_file<&io::xFileSize>;
  methods.xLock = lock_checked_file;
  methods.xUnlock = pass_to_file<&io::xUnlock>;
  methods.xCheckReservedLock = pass_to_file<&io::xCheckReservedLock>;
  methods.xFileControl = control_checked_file;
  methods.xSectorSize = pass_to_file<&io::xSectorSize>;
  methods.xDeviceCharacteristics = pass_to_file<&io::xDeviceCharacteristics>;
  methods.xShmMap = pass_to_file<&io::xShmMap>;
  methods.xShmLock = pass_to_file<&io::xShmLock>;
  methods.xShmBarrier = pass_to_file<&io::xShmBarrier>;
  methods.xShmUnmap = pass_to_file<&io::xShmUnmap>;
  return methods;
}

constexpr sqlite3_io_methods writable_file_methods = make_file_methods(true);
constexpr sqlite3_io_methods read_only_file_methods = make_file_methods(false);

/// It is looked up each time, so that a test can put a faulty disk in its place.
sqlite3_vfs& base_vfs(bool read_only = false) {
  return *sqlite3_vfs_find(read_only ? "unix-none" : "unix-excl");
}

int open_checked_file(const char* name, sqlite3_file* handle, int flags, int* flags_out) {
  const bool is_wal = (flags & SQLITE_OPEN_WAL) != 0;
  const bool read_only = (flags & SQLITE_OPEN_READONLY) != 0;
  auto& base = base_vfs(read_only);
  auto file = std::make_unique<checked_file>(base, name != nullptr ? name : "",
                                             is_wal ? page_file::wal : page_file::database);
  if (is_wal)
    file->sums = checked(sqlite3_database_file_object(name)).sums;
  const auto code = base.xOpen(&base, name, file->real(), flags, flags_out);
  if (file->real()->pMethods == nullptr)
    return code;
  file->opening = (flags & SQLITE_OPEN_MAIN_DB) != 0;
  // With SQLITE_CONFIG_MMAP_SIZE the real file maps itself, and a failed read would be a SIGBUS.
  if (sqlite3_int64 mapped_bytes = 0; code == SQLITE_OK)
    file->real()->pMethods->xFileControl(file->real(), SQLITE_FCNTL_MMAP_SIZE, &mapped_bytes);
  // SQLite closes a file that has methods, also if it could not be opened.
  *reinterpret_cast<file_handle*>(handle) = {
    {read_only ? &read_only_file_methods : &writable_file_methods}, file.release()};
  return code;
}

/// Calls the same method of the system's own VFS.
template <auto Method, class... Args>
auto pass_to_vfs(sqlite3_vfs* /*shim*/, Args... args) {
  auto& base = base_vfs();
  return (base.*Method)(&base, args...);
}

sqlite3_vfs make_checked_vfs() {
  sqlite3_vfs vfs{};
  vfs.iVersion = 2;
  vfs.szOsFile = sizeof(file_handle);
  vfs.mxPathname = base_vfs().mxPathname;
  vfs.zName = "paxtor-checked";
  vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* handle, int flags, int* flags_out) {
    handle->pMethods = nullptr;
    return as_result_code([&] { return open_checked_file(name, handle, flags, flags_out); });
  };
  vfs.xDelete = pass_to_vfs<&sqlite3_vfs::xDelete>;
  vfs.xAccess = pass_to_vfs<&sqlite3_vfs::xAccess>;
  vfs.xFullPathname = pass_to_vfs<&sqlite3_vfs::xFullPathname>;
  // An auto extension may load another extension.
  vfs.xDlOpen = pass_to_vfs<&sqlite3_vfs::xDlOpen>;
  vfs.xDlError = pass_to_vfs<&sqlite3_vfs::xDlError>;
  vfs.xDlSym = pass_to_vfs<&sqlite3_vfs::xDlSym>;
  vfs.xDlClose = pass_to_vfs<&sqlite3_vfs::xDlClose>;
  vfs.xRandomness = pass_to_vfs<&sqlite3_vfs::xRandomness>;
  vfs.xSleep = pass_to_vfs<&sqlite3_vfs::xSleep>;
  vfs.xCurrentTime = pass_to_vfs<&sqlite3_vfs::xCurrentTime>;
  vfs.xGetLastError = pass_to_vfs<&sqlite3_vfs::xGetLastError>;
  vfs.xCurrentTimeInt64 = pass_to_vfs<&sqlite3_vfs::xCurrentTimeInt64>;
  return vfs;
}

} // namespace

const char* checked_vfs() {
  static sqlite3_vfs vfs = make_checked_vfs();
  [[maybe_unused]] static const int registered = sqlite3_vfs_register(&vfs, 0);
  return vfs.zName;
}

void attach_sums(sqlite3* db, std::shared_ptr<page_sums> sums) {
  auto& file = database_of(db);
  file.sums = std::move(sums);
  file.opening = false;
  discard_vfs_error(); // An extension may have gone on without the file.
}

bool read_pages(sqlite3* db, std::uint64_t first, std::uint64_t count) {
  auto& file = database_of(db);
  sqlite3_int64 size = 0;
  file.real()->pMethods->xFileSize(file.real(), &size);
  const auto pages = static_cast<std::uint64_t>(size) / db_page_bytes;
  std::array<char, db_page_bytes> bytes{};
  for (auto page = first; page < std::min(first + count, pages); ++page) {
    file.read(bytes.data(), bytes.size(), page * db_page_bytes);
    throw_vfs_error();
  }
  return first + count < pages;
}

void throw_vfs_error() {
  if (const auto error = std::exchange(vfs_error(), std::nullopt))
    throw db_error{*error};
}

void discard_vfs_error() {
  vfs_error().reset();
}

} // namespace paxtor::storage
