#include "test/support/processes/loop_disk.hpp"

#include <chrono>
#include <filesystem>
#include <stdexcept>
#include <utility>
#include <vector>

#include "test/support/processes/process.hpp"

namespace paxtor::tools {

namespace {

constexpr std::chrono::seconds patience{30};

/// Runs a command to its end. What it said if it failed, else nothing.
std::string failure_of(const std::vector<std::string>& command) {
  process_options options;
  options.pipe_stderr = true;
  process child{command, options};
  const auto said = child.read_errors(patience);
  if (child.wait(patience) == 0)
    return {};
  return said.empty() ? command.front() + " failed" : said.substr(0, said.find('\n'));
}

std::string mount(const std::string& image, const std::string& path) {
  return failure_of({"mount", "-o", "loop", image, path});
}

} // namespace

loop_disk::loop_disk(std::string image, std::string path)
    : image_(std::move(image)), path_(std::move(path)) {
  std::filesystem::create_directories(path_);
  why_ = failure_of({"mke2fs", "-q", "-t", "ext4", image_, "256M"});
  if (why_.empty())
    why_ = mount(image_, path_);
}

loop_disk::~loop_disk() {
  if (why_.empty())
    (void)failure_of({"umount", "-l", path_});
}

void loop_disk::keep() {
  copy(image_, image_ + ".kept");
}

void loop_disk::roll_back() {
  copy(image_ + ".kept", image_);
}

void loop_disk::copy(const std::string& from, const std::string& to) {
  auto problem = failure_of({"umount", path_});
  if (problem.empty())
    problem = failure_of({"cp", "--sparse=always", from, to});
  if (problem.empty())
    problem = mount(image_, path_);
  if (!problem.empty())
    throw std::runtime_error("the disk on " + path_ + ": " + problem);
}

} // namespace paxtor::tools
