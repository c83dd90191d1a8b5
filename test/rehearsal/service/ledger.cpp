#include "test/rehearsal/service/ledger.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include <unistd.h>

namespace rehearsal {

namespace {

/// The node's name and the process id, such as "h1.57".
const std::string& process_name() {
  static const char* const node = std::getenv("PAXTOR_NAME");
  static const auto name = (node != nullptr ? node : "") + ('.' + std::to_string(getpid()));
  return name;
}

} // namespace

std::int64_t now_us() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::microseconds{1};
}

void record(const std::string& verb, const std::string& subject, const std::string& detail) {
  auto line =
    std::to_string(now_us()) + ' ' + process_name() + ' ' + verb + ' ' + subject + ' ' + detail;
  std::ranges::replace(line, '\n', ' ');
  line += '\n';
  // A missing entry would look like a lost message.
  if (write(STDOUT_FILENO, line.data(), line.size()) != std::ssize(line))
    std::abort();
}

void record_failure(const std::string& id, const caf::error& error) {
  record("failed", id, to_string(paxtor::code_of(error)) + ' ' + paxtor::describe(error));
}

std::string outbox::next_id(const std::string& verb, const std::string& receiver,
                            const std::string& via) {
  auto id = process_name() + '.' + std::to_string(self_->id()) + '>' + receiver + '#'
            + std::to_string(++numbers_[receiver]);
  record(verb, id, via);
  return id;
}

void outbox::ask_once(const std::string& key) {
  const auto id = next_id("once", key);
  const auto cluster = paxtor::cluster::of(self_->system());
  expect(cluster.request_once(self_, named(key), std::chrono::minutes{10}, caf::get_atom_v, id), id,
         {});
}

const caf::actor& outbox::named(const std::string& key) {
  auto& handle = handles_[key];
  if (!handle) {
    const auto type = key.substr(0, key.find('.'));
    paxtor::name_options options;
    if (type == "cart")
      options.idle_timeout = std::chrono::seconds{1};
    if (type == "bulletin" || type == "board")
      options.idle_timeout = std::chrono::seconds{3};
    handle = paxtor::cluster::of(self_->system()).name(key, type, {}, options);
  }
  return handle;
}

} // namespace rehearsal
