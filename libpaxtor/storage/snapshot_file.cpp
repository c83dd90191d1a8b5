#include "libpaxtor/storage/snapshot_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>

#include <unistd.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"

namespace paxtor::storage {

namespace {

constexpr std::string_view snapshot_magic = "paxtor snapshot\n";
constexpr std::size_t snapshot_preamble_bytes = snapshot_magic.size() + 8;
constexpr std::uint32_t max_snapshot_header_bytes = 1U << 20;
constexpr std::uint64_t snapshot_block_bytes = 1U << 20;

constexpr std::uint32_t format_with_pages = 2;
constexpr char page_record = 'p';
constexpr char image_record = 'i';
constexpr char end_record = 'e';
constexpr std::string_view standard_stream = "-";

struct stdio_closer {
  void operator()(std::FILE* file) const {
    if (file != stdin)
      std::fclose(file);
  }
};
using stdio_file = std::unique_ptr<std::FILE, stdio_closer>;

void append_big_endian(std::string& bytes, std::uint32_t number) {
  for (int shift = 24; shift >= 0; shift -= 8)
    bytes.push_back(static_cast<char>(number >> shift));
}

std::uint32_t read_big_endian(std::string_view bytes, std::size_t offset) {
  std::uint32_t number = 0;
  for (const char byte : bytes.substr(offset, 4))
    number = number << 8U | static_cast<unsigned char>(byte);
  return number;
}

/// Appends `count` bytes of the file to `bytes`. Returns false if the file has fewer.
bool read_exactly(std::FILE* file, std::size_t count, std::string& bytes) {
  const auto before = bytes.size();
  bytes.resize(before + count);
  bytes.resize(before + std::fread(bytes.data() + before, 1, count, file));
  return bytes.size() == before + count;
}

/// Follows symbolic links, so that the rename replaces the file and not the link.
std::filesystem::path resolved_target(const std::string& path) {
  std::error_code error;
  const auto target = std::filesystem::weakly_canonical(path, error);
  return std::filesystem::absolute(target.empty() ? std::filesystem::path{path} : target, error);
}

/// It ends with its checksum.
std::string encode_head(std::uint32_t format, const snapshot_header& fields) {
  const auto header = encode(fields);
  std::string head{snapshot_magic};
  append_big_endian(head, format);
  append_big_endian(head, static_cast<std::uint32_t>(header.size()));
  head += header;
  return head + sha256(head);
}

bool write_all(std::FILE* out, std::string_view bytes) {
  return std::fwrite(bytes.data(), 1, bytes.size(), out) == bytes.size();
}

/// A pipe cannot be synced.
bool flush_and_sync(std::FILE* out) {
  return std::fflush(out) == 0
         && (::fsync(::fileno(out)) == 0 || (out == stdout && errno == EINVAL));
}

result write_error(const std::string& path) {
  const std::string cause = std::strerror(errno);
  return {"cannot write " + (path == standard_stream ? "to stdout" : path) + ": " + cause};
}

/// Reads the rest of format 2 into `file` and `image`. Returns what is wrong with it, if anything.
std::string read_records(std::FILE* in, std::string checksum, const page_handler& on_page,
                         snapshot_file& file, std::string& image) {
  constexpr std::size_t front_bytes = digest_bytes + 5;
  for (;;) {
    auto record = std::exchange(checksum, {});
    if (!read_exactly(in, front_bytes - digest_bytes, record))
      return "is truncated: it lacks its end";
    const auto size = read_big_endian(record, digest_bytes + 1);
    if (size > max_frame_bytes)
      return "is damaged: a record has an impossible size";
    if (!read_exactly(in, size, record) || !read_exactly(in, digest_bytes, checksum))
      return "is truncated: it ends in a record";
    if (checksum != sha256(record))
      return "is damaged: a record does not match its checksum";
    const auto kind = record[digest_bytes];
    const auto content = std::string_view{record}.substr(front_bytes);
    registry::cell_page page;
    if (kind == end_record && decode(content, file.header))
      return {};
    if (kind == image_record)
      image += content;
    else if (kind != page_record || !decode(content, page))
      return "is damaged: a record cannot be decoded";
    else if (on_page)
      on_page(page);
  }
}

/// Sets errno if it returns false.
bool write_snapshot_content(std::FILE* out, const snapshot_file& file,
                            const byte_progress& progress) {
  const auto head = encode_head(file.format, file.header);
  const auto write = [out](std::string_view bytes) { return write_all(out, bytes); };
  if (!write(head))
    return false;
  const auto image = file.image.view();
  for (std::size_t done = 0; done < image.size(); done += snapshot_block_bytes) {
    if (progress)
      progress(done, image.size());
    if (!write(image.substr(done, snapshot_block_bytes)))
      return false;
  }
  return flush_and_sync(out);
}

} // namespace

snapshot_file make_snapshot_file(snapshot_header header, blob image) {
  header.image_bytes = image.size();
  header.image_sha256 = sha256(image.view());
  return {1, std::move(header), std::move(image)};
}

result check_snapshot_target(const std::string& path) {
  if (path.empty())
    return {"the file name is empty"};
  const auto target = resolved_target(path);
  std::error_code error;
  const auto status = std::filesystem::status(target, error);
  if (std::filesystem::exists(status)) {
    if (!std::filesystem::is_regular_file(status))
      return {path + " is not a regular file: give the name of a file to write"};
    const stdio_file old{std::fopen(target.c_str(), "rbe")};
    if (!old)
      return {"cannot read " + path + ": " + std::strerror(errno)};
    std::string start;
    read_exactly(old.get(), snapshot_magic.size(), start);
    if (!snapshot_magic.starts_with(start))
      return {path + " exists and is not a paxtor snapshot: choose another name, or remove it"};
  }
  // The dot makes the call fail if the parent is a file.
  if (::access((target.parent_path() / ".").c_str(), W_OK) != 0)
    return {"cannot write to the directory " + target.parent_path().string() + ": "
            + std::strerror(errno)};
  return {};
}

result write_snapshot_file(const std::string& path, const snapshot_file& file,
                           const byte_progress& progress) {
  if (auto checked = check_snapshot_target(path); !checked.ok())
    return checked;
  draft_file draft{resolved_target(path)};
  return draft.open() && write_snapshot_content(draft.stream(), file, progress)
             && draft.replace_target()
           ? result{}
           : write_error(path);
}

bool snapshot_writer::open() {
  if (path_ != standard_stream && !draft_.emplace(resolved_target(path_)).open())
    return false;
  out_ = draft_ ? draft_->stream() : stdout;
  return true;
}

bool snapshot_writer::write_record(char kind, std::string_view content) {
  auto record = checksum_ + kind;
  append_big_endian(record, static_cast<std::uint32_t>(content.size()));
  record += content;
  checksum_ = sha256(record);
  return write_all(out_, std::string_view{record}.substr(digest_bytes))
         && write_all(out_, checksum_);
}

result snapshot_writer::add_page(const snapshot_header& header, const registry::cell_page& page) {
  if (out_ == nullptr) {
    const auto head = encode_head(format_with_pages, header);
    checksum_ = head.substr(head.size() - digest_bytes);
    if (!open() || !write_all(out_, head))
      return write_error(path_);
  }
  return write_record(page_record, encode(page)) ? result{} : write_error(path_);
}

result snapshot_writer::finish(snapshot_file& file, const byte_progress& progress) {
  const bool to_stdout = path_ == standard_stream;
  if (out_ == nullptr && !to_stdout)
    return write_snapshot_file(path_, file, progress);
  if (out_ == nullptr)
    return write_snapshot_content(stdout, file, progress) ? result{} : write_error(path_);
  file.format = format_with_pages;
  const auto image = file.image.view();
  for (std::size_t done = 0; done < image.size(); done += snapshot_block_bytes) {
    if (progress)
      progress(done, image.size());
    if (!write_record(image_record, image.substr(done, snapshot_block_bytes)))
      return write_error(path_);
  }
  if (!write_record(end_record, encode(file.header)) || !flush_and_sync(out_))
    return write_error(path_);
  if (to_stdout)
    return {};
  if (auto checked = check_snapshot_target(path_); !checked.ok())
    return checked;
  return draft_->replace_target() ? result{} : write_error(path_);
}

paxtor::result<snapshot_file> read_snapshot_file(const std::string& path,
                                                 const byte_progress& progress,
                                                 const page_handler& on_page) {
  const stdio_file in{path == standard_stream ? stdin : std::fopen(path.c_str(), "rbe")};
  const auto unreadable = [&path] {
    const std::string cause = std::strerror(errno);
    return problem{"cannot read " + path + ": " + cause};
  };
  if (!in)
    return unreadable();
  const auto refuse = [&](const std::string& why) {
    return std::ferror(in.get()) != 0
             ? unreadable()
             : problem{path + " " + why + "; use another copy, or an earlier backup"};
  };

  std::string head;
  const bool has_preamble = read_exactly(in.get(), snapshot_preamble_bytes, head);
  if (!snapshot_magic.starts_with(std::string_view{head}.substr(0, snapshot_magic.size())))
    return problem{path + " is not a paxtor snapshot: give a file that 'paxtor snapshot save' "
                   + "wrote, and unpack it first if it is compressed"};
  if (!has_preamble)
    return refuse(head.empty() ? "is empty" : "is truncated: it ends in its header");
  const auto header_bytes = read_big_endian(head, snapshot_magic.size() + 4);
  if (header_bytes > max_snapshot_header_bytes)
    return refuse("is damaged: its header has an impossible size");
  std::string checksum;
  if (!read_exactly(in.get(), header_bytes, head)
      || !read_exactly(in.get(), digest_bytes, checksum))
    return refuse("is truncated: it ends in its header");
  if (checksum != sha256(head))
    return refuse("is damaged: its header does not match its checksum");

  snapshot_file file;
  file.format = read_big_endian(head, snapshot_magic.size());
  if (file.format > snapshot_file::current_format)
    return problem{path + " was written by a newer version of paxtor (format "
                   + std::to_string(file.format) + ", this version reads up to "
                   + std::to_string(snapshot_file::current_format) + "): use that version"};
  std::string image;
  if (file.format == format_with_pages)
    if (const auto why = read_records(in.get(), checksum, on_page, file, image); !why.empty())
      return refuse(why);
  if ((file.format != format_with_pages
       && !decode(std::string_view{head}.substr(snapshot_preamble_bytes), file.header))
      || !file.header.upto.valid())
    return refuse("is damaged: its header cannot be decoded");

  const auto total = file.header.image_bytes;
  std::error_code unknown;
  if (const auto size = std::filesystem::file_size(path, unknown); !unknown)
    image.reserve(std::min<std::uint64_t>(total, size));
  while (image.size() < total) {
    if (progress)
      progress(image.size(), total);
    if (!read_exactly(in.get(), std::min(snapshot_block_bytes, total - image.size()), image))
      return refuse("is truncated: it has " + std::to_string(image.size()) + " of "
                    + std::to_string(total) + " bytes of data");
  }
  if (std::fgetc(in.get()) != EOF)
    return refuse("is damaged: it has extra bytes at its end");
  if (sha256(image) != file.header.image_sha256)
    return refuse("is damaged: its data does not match its checksum");
  file.image = blob{std::move(image)};
  return file;
}

} // namespace paxtor::storage
