#include "libpaxtor/storage/page_sums.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include "libpaxtor/storage/db_error.hpp"
#include "libpaxtor/storage/file_bytes.hpp"
#include "libpaxtor/storage/word_sum.hpp"

namespace paxtor::storage {

namespace {

/// No page has this sum, nor 0. So a block of zeros in the file turns off no check.
constexpr std::uint32_t no_page_sum = 1;

/// The file has one block for its header, and then the sums in little-endian order.
constexpr std::size_t sums_block_bytes = 4096;
constexpr std::size_t sums_per_block = sums_block_bytes / sizeof(std::uint32_t);
constexpr std::uint64_t sums_format = 1;

/// Its fields and their sum lie in one sector, so a loss of power does not tear them.
struct sums_header {
  std::uint64_t format = sums_format;
  std::uint64_t version = 0;
  /// The database may have pages of all transactions up to this one.
  std::uint64_t commit = 0;
  std::uint64_t pages = 0;

  [[nodiscard]] std::uint64_t sum_of_fields() const {
    std::uint64_t result = ~std::uint64_t{0};
    for (const auto field : {format, version, commit, pages})
      result = add_word_to_sum(result, field);
    return result;
  }
};

std::uint64_t word_at(std::string_view bytes, std::size_t offset) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes.data() + offset, sizeof word);
  return le64toh(word);
}

std::string encode_header(const sums_header& header) {
  std::string bytes;
  for (const auto field :
       {header.format, header.version, header.commit, header.pages, header.sum_of_fields()}) {
    const auto word = htole64(field);
    bytes.append(reinterpret_cast<const char*>(&word), sizeof word);
  }
  return bytes;
}

std::optional<sums_header> decode_header(std::string_view file) {
  if (file.size() < sums_block_bytes)
    return std::nullopt;
  const sums_header header{word_at(file, 0), word_at(file, 8), word_at(file, 16),
                           word_at(file, 24)};
  if (header.format != sums_format || word_at(file, 32) != header.sum_of_fields()
      || header.pages > (file.size() - sums_block_bytes) / sizeof(std::uint32_t))
    return std::nullopt;
  return header;
}

/// Files store these sums, so this function must not change within a format.
std::uint32_t sum_of_page(std::string_view bytes) {
  // Four independent chains keep the processor's multiplier busy.
  std::array<std::uint64_t, 4> lanes{1, 2, 3, 4};
  for (std::size_t offset = 0; offset < db_page_bytes;)
    for (auto& lane : lanes) {
      lane = add_word_to_sum(lane, word_at(bytes, offset));
      offset += sizeof lane;
    }
  std::uint64_t sum = 0;
  for (const auto lane : lanes)
    sum = add_word_to_sum(sum, lane);
  return std::max(static_cast<std::uint32_t>(add_word_to_sum(sum, 0) >> 32U), no_page_sum + 1);
}

[[noreturn]] void throw_sums_error(const std::string& path) {
  throw db_error(path + ": " + errno_text(errno)
                 + "; the disk refused to write: check its free space and the system log");
}

} // namespace

page_sums::~page_sums() {
  if (descriptor_ >= 0)
    ::close(descriptor_);
}

// -- sums in memory -------------------------------------------------------------------------------

std::uint32_t page_sums::sum_at(page_file file, std::uint64_t page) const {
  const auto& sums = sums_.at(static_cast<std::size_t>(file));
  return page < sums.size() ? sums[page] : no_page_sum;
}

void page_sums::set_sum(page_file file, std::uint64_t page, std::uint32_t sum) {
  auto& sums = sums_.at(static_cast<std::size_t>(file));
  if (file == page_file::database)
    for (auto block = std::min<std::uint64_t>(page, sums.size()) / sums_per_block;
         block <= page / sums_per_block; ++block)
      changed_blocks_.insert(block);
  if (page >= sums.size())
    sums.resize(page + 1, no_page_sum);
  sums[page] = sum;
}

bool page_sums::check(page_file file, std::uint64_t page, std::string_view bytes) {
  const auto sum = sum_of_page(bytes);
  const std::lock_guard lock{mutex_};
  if (sum_at(file, page) == no_page_sum)
    set_sum(file, page, sum);
  return sum_at(file, page) == sum;
}

bool page_sums::knows(page_file file, std::uint64_t page) const {
  const std::lock_guard lock{mutex_};
  return sum_at(file, page) != no_page_sum;
}

void page_sums::on_written(page_file file, std::uint64_t page, std::string_view bytes) {
  const auto sum = sum_of_page(bytes);
  const std::lock_guard lock{mutex_};
  set_sum(file, page, sum);
}

void page_sums::forget(page_file file, std::uint64_t first, std::uint64_t end) {
  const std::lock_guard lock{mutex_};
  for (auto page = first; page < end; ++page)
    if (sum_at(file, page) != no_page_sum)
      set_sum(file, page, no_page_sum);
}

void page_sums::on_truncated(page_file file, std::uint64_t pages) {
  const std::lock_guard lock{mutex_};
  auto& sums = sums_.at(static_cast<std::size_t>(file));
  sums.resize(std::min<std::uint64_t>(sums.size(), pages));
}

// -- the file -------------------------------------------------------------------------------------

bool page_sums::load(const std::string& path, const sums_link& link) {
  const auto file = read_file_bytes(path).value_or(std::string{});
  const auto header = decode_header(file);
  // A later commit in the header: the WAL is old, or has lost its end. A later version in the link:
  // the sums are old, and the database may be as old as they are.
  if (!header || link.commit == 0 || header->commit > link.commit || link.version > header->version)
    return false;
  sum_list stored(header->pages);
  for (std::size_t page = 0; page < stored.size(); ++page) {
    std::memcpy(&stored[page], file.data() + sums_block_bytes + page * sizeof stored[page],
                sizeof stored[page]);
    stored[page] = le32toh(stored[page]);
  }
  const std::lock_guard lock{mutex_};
  auto& sums = sums_.front();
  for (std::size_t page = 0; page < sums.size(); ++page)
    if (sums[page] != no_page_sum && (page >= stored.size() || sums[page] != stored[page]))
      return false;
  sums = std::move(stored);
  changed_blocks_.clear();
  valid_ = true;
  stored_pages_ = header->pages;
  stored_commit_ = header->commit;
  version_ = header->version;
  return true;
}

void page_sums::keep_in(const std::string& path, const sums_link& link) {
  path_ = path;
  descriptor_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | (valid_ ? 0 : O_TRUNC), 0600);
  if (descriptor_ < 0)
    throw_sums_error(path_);
  commit_ = link.commit;
  // The next checkpoint writes all sums, and only then a header.
  if (!valid_)
    version_ = link.version | 1U;
}

void page_sums::write_at(std::uint64_t offset, std::string_view bytes) const {
  while (!bytes.empty()) {
    const auto written =
      ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno != EINTR)
      throw_sums_error(path_);
    const auto done = static_cast<std::size_t>(std::max<ssize_t>(written, 0));
    bytes.remove_prefix(done);
    offset += done;
  }
}

void page_sums::write_header_and_sync(std::uint64_t pages) {
  write_at(0, encode_header({sums_format, version_, commit_, pages}));
  if (::fdatasync(descriptor_) != 0)
    throw_sums_error(path_);
  stored_pages_ = pages;
  stored_commit_ = commit_;
}

void page_sums::begin_checkpoint() {
  if (descriptor_ < 0 || !valid_ || (in_checkpoint() && stored_commit_ == commit_))
    return;
  version_ |= 1U;
  write_header_and_sync(stored_pages_);
}

void page_sums::end_checkpoint() {
  if (descriptor_ < 0 || !in_checkpoint())
    return;
  std::unique_lock lock{mutex_};
  const auto blocks = std::exchange(changed_blocks_, {});
  const auto pages = sums_.front().size();
  lock.unlock();
  for (const auto block : blocks) {
    std::array<std::uint32_t, sums_per_block> sums{};
    lock.lock();
    for (std::size_t i = 0; i < sums.size(); ++i)
      sums.at(i) = htole32(sum_at(page_file::database, block * sums_per_block + i));
    lock.unlock();
    write_at((1 + block) * sums_block_bytes,
             {reinterpret_cast<const char*>(sums.data()), sums_block_bytes});
  }
  // If a loss of power keeps the header and loses a block, the WAL still has that block's pages.
  ++version_;
  write_header_and_sync(pages);
  valid_ = true;
}

} // namespace paxtor::storage
