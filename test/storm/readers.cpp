#include "test/storm/readers.hpp"

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>
#include <utility>

#include <caf/after.hpp>
#include <caf/scoped_actor.hpp>

#include "libpaxtor/base/codec.hpp"
#include "test/storm/bank_copy.hpp"
#include "tools/lock_runner/guard.hpp"

namespace paxtor::storm {

struct reader_plan {
  std::string name;
  /// At most one of these two is set. The key is a text.
  std::string type{};
  std::string key{};
  /// How long it takes for each page.
  std::chrono::milliseconds pace{};
  /// Not empty: every few pages, it stores its copy in this file, and begins again with what the
  /// file had before. That is mostly of another node, or of a process that has died.
  std::string shared_file{};

  [[nodiscard]] std::string key_text() const { return nlohmann::json(key).dump(); }
  [[nodiscard]] std::string scope() const {
    return !key.empty() ? key_text() : type.empty() ? "*" : type;
  }
  [[nodiscard]] bool fits(const stored_state& state) const {
    return (type.empty() || type == state.type) && (key.empty() || key_text() == state.key);
  }
};

namespace {

constexpr std::chrono::milliseconds reader_poll{50};
constexpr std::chrono::seconds listing_patience{5};
constexpr int pages_between_resumes = 4;

/// Stores `copy` in `file`, and returns the one that was there, or else `copy`.
bank_copy swap_with_stored(bank_copy copy, const std::string& file, const std::string& life) {
  std::ostringstream before;
  before << std::ifstream{file, std::ios::binary}.rdbuf();
  const auto draft = file + "-" + life;
  if (std::ofstream{draft, std::ios::binary} << paxtor::encode(copy) << std::flush)
    std::filesystem::rename(draft, file);
  bank_copy stored;
  return paxtor::decode(before.view(), stored) ? std::move(stored) : std::move(copy);
}

caf::expected<std::vector<stored_state>> list_bank(tools::client& node) {
  std::vector<stored_state> all;
  list_options options{.deadline = listing_patience, .values = true};
  do {
    const auto page = tools::await<state_list>(
      node.system(), listing_patience, [api = node.api(), options](caf::event_based_actor* self) {
        return api.list_states(self, state_kind::singleton, options);
      });
    if (!page)
      return page.error();
    all.insert(all.end(), page->states.begin(), page->states.end());
    options.after = page->next;
  } while (!options.after.empty());
  return all;
}

} // namespace

class feed_reader_thread {
public:
  feed_reader_thread(tools::client& node, const std::string& life, reader_plan plan,
                     const line_writer& write)
      : node_(node),
        life_(life),
        plan_(std::move(plan)),
        write_(write),
        thread_([this](const std::stop_token& stop) { run(stop); }) {}

  /// Says how its copy differs from `states`; empty if it does not.
  [[nodiscard]] std::string difference(const std::vector<stored_state>& states) const {
    const std::lock_guard guard{mutex_};
    const auto head = "the reader '" + plan_.name + "' ";
    if (!is_current_)
      return head + "is not current: " + problem_;
    std::size_t fitting = 0;
    for (const auto& state : states) {
      // The feed leaves out a singleton that has only idempotency keys.
      if (!plan_.fits(state) || (state.value == "null" && !copy_.singletons.contains(state.key)))
        continue;
      ++fitting;
      const auto copied = copy_.singletons.find(state.key);
      if (copied == copy_.singletons.end() || copied->second.version != state.version
          || copied->second.value != state.value)
        return head + "lacks the value of version " + std::to_string(state.version) + " of "
               + state.key;
    }
    return fitting == copy_.singletons.size() ? "" : head + "has a key that the cluster lacks";
  }

private:
  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      if (!plan_.shared_file.empty()) {
        const std::lock_guard guard{mutex_};
        copy_ = swap_with_stored(std::move(copy_), plan_.shared_file, life_);
        is_current_ = false;
      }
      follow(stop);
    }
  }

  /// Returns when the feed has ended, or it is time to resume.
  void follow(const std::stop_token& stop) {
    name_ = life_ + "/" + plan_.name + "/" + std::to_string(tools::boot_now().count());
    recorded_.clear();
    follow_options options{.type = plan_.type, .after = copy_.cursor};
    if (!plan_.key.empty())
      options.key = plan_.key;
    caf::scoped_actor self{node_.system()};
    node_.api().follow(self, options);
    int pages = 0;
    bool goes_on = true;
    while (goes_on && !stop.stop_requested())
      self->receive(
        [&](const change_list& page) {
          on_page(page);
          goes_on = !page.ended && (plan_.shared_file.empty() || ++pages < pages_between_resumes);
          // The feed waits until the handler returns.
          std::unique_lock lock{mutex_};
          std::condition_variable_any{}.wait_for(lock, stop, page.ended ? reader_poll : plan_.pace,
                                                 [] { return false; });
        },
        caf::after(reader_poll) >> [] {});
  }

  void on_page(const change_list& page) {
    const std::lock_guard guard{mutex_};
    is_current_ = page.current;
    problem_ = page.problem;
    if (page.error != errc::none)
      return;
    if (const auto finding = copy_.apply(page); !finding.empty())
      write_("wrong " + name_ + " " + finding + " .");
    if (page.current)
      record_moment(page.index);
  }

  void record_moment(std::uint64_t index) {
    std::ostringstream line;
    line << "moment " << name_ << ' ' << plan_.scope() << ' ' << tools::boot_now().count() << ' '
         << index << ' ' << (plan_.key.empty() ? copy_.surplus_cents() : 0);
    std::map<std::string, recorded_key> now;
    for (const auto& [key, singleton] : copy_.singletons) {
      const auto& has = now[key] = {singleton.type, singleton.version, singleton.digest()};
      if (const auto had = recorded_.extract(key); !had || had.mapped() != has)
        line << ' ' << key << ' ' << has.type << ' ' << has.version << ' ' << has.digest;
    }
    for (const auto& [key, had] : std::exchange(recorded_, std::move(now)))
      line << ' ' << key << ' ' << had.type << " 0 0";
    write_(line.str() + " .");
  }

  struct recorded_key {
    std::string type;
    std::uint64_t version = 0;
    std::uint64_t digest = 0;

    bool operator==(const recorded_key&) const = default;
  };

  tools::client& node_;
  const std::string& life_;
  const reader_plan plan_;
  const line_writer& write_;
  /// In the records, each resume begins another reader.
  std::string name_;
  std::map<std::string, recorded_key> recorded_;

  /// Guards the next three, which only the thread changes.
  mutable std::mutex mutex_;
  bank_copy copy_;
  bool is_current_ = false;
  std::string problem_;

  std::jthread thread_;
};

feed_readers::feed_readers(tools::client& node, std::string life, const std::string& shared_file,
                           line_writer write)
    : node_(node), life_(std::move(life)), write_(std::move(write)) {
  using std::chrono::milliseconds;
  for (const auto& plan :
       {reader_plan{.name = "all", .pace = milliseconds{300}},
        reader_plan{.name = "type", .type = "wallet", .pace = milliseconds{150}},
        reader_plan{.name = "key", .key = "wallet-0"},
        reader_plan{.name = "resuming", .pace = milliseconds{700}, .shared_file = shared_file}})
    readers_.push_back(std::make_unique<feed_reader_thread>(node_, life_, plan, write_));
}

feed_readers::~feed_readers() = default;

void feed_readers::probe(std::chrono::milliseconds patience, nlohmann::json& report) const {
  const auto deadline = tools::boot_now() + patience;
  const feed_reader_thread fresh{node_, life_, {"fresh"}, write_};
  std::vector<const feed_reader_thread*> waiting{&fresh};
  for (const auto& reader : readers_)
    waiting.push_back(reader.get());
  // The audits of other workers may still change the state, so each attempt lists it again.
  std::string problem;
  while (!waiting.empty()) {
    if (tools::boot_now() >= deadline)
      return report["failed"].push_back("the feed: " + problem);
    std::this_thread::sleep_for(reader_poll);
    const auto states = list_bank(node_);
    std::erase_if(waiting, [&](const feed_reader_thread* reader) {
      auto found = states ? reader->difference(*states) : paxtor::describe(states.error());
      if (found.empty())
        return true;
      problem = std::move(found);
      return false;
    });
  }
}

} // namespace paxtor::storm
