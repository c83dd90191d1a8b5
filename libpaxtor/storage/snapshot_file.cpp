#include "libpaxtor/storage/snapshot_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/base/digest.hpp"
#include "libpaxtor/storage/directory_sync.hpp"

namespace paxtor::storage {

namespace {

constexpr std::string_view snapshot_magic = "paxtor snapshot\n";
constexpr std::size_t snapshot_preamble_bytes = snapshot_magic.size() + 8;
constexpr std::uint32_t max_snapshot_header_bytes = 1U << 20;
constexpr std::uint64_t snapshot_block_bytes = 1U << 20;

struct stdio_closer {
  void operator()(std::FILE* file) const { std::fclose(file); }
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

/// Sets errno if it returns false.
bool write_snapshot_content(std::FILE* out, const snapshot_file& file,
                            const byte_progress& progress) {
  const auto header = encode(file.header);
  std::string head{snapshot_magic};
  append_big_endian(head, file.format);
  append_big_endian(head, static_cast<std::uint32_t>(header.size()));
  head += header;
  head += sha256(head);
  const auto write = [out](std::string_view bytes) {
    return std::fwrite(bytes.data(), 1, bytes.size(), out) == bytes.size();
  };
  if (!write(head))
    return false;
  const auto image = file.image.view();
  for (std::size_t done = 0; done < image.size(); done += snapshot_block_bytes) {
    if (progress)
      progress(done, image.size());
    if (!write(image.substr(done, snapshot_block_bytes)))
      return false;
  }
  return std::fflush(out) == 0 && ::fsync(::fileno(out)) == 0;
}

} // namespace

snapshot_file make_snapshot_file(snapshot_header header, blob image) {
  header.image_bytes = image.size();
  header.image_sha256 = sha256(image.view());
  return {snapshot_file::current_format, std::move(header), std::move(image)};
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
  const auto target = resolved_target(path);
  const auto failed = [&path] {
    const std::string cause = std::strerror(errno);
    return result{"cannot write " + path + ": " + cause};
  };
  auto temporary = target.string() + ".part-XXXXXX";
  const int fd = ::mkostemp(temporary.data(), O_CLOEXEC);
  if (fd < 0)
    return failed();
  const stdio_file out{::fdopen(fd, "wb")};
  if (!out || !write_snapshot_content(out.get(), file, progress)
      || ::rename(temporary.c_str(), target.c_str()) != 0) {
    auto error = failed();
    if (!out)
      ::close(fd);
    ::unlink(temporary.c_str());
    return error;
  }
  return sync_directory(target.parent_path()) ? result{} : failed();
}

paxtor::result<snapshot_file> read_snapshot_file(const std::string& path,
                                                 const byte_progress& progress) {
  const stdio_file in{std::fopen(path.c_str(), "rbe")};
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
  if (!decode(std::string_view{head}.substr(snapshot_preamble_bytes), file.header)
      || !file.header.upto.valid())
    return refuse("is damaged: its header cannot be decoded");

  const auto total = file.header.image_bytes;
  std::string image;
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
