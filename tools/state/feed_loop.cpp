#include "tools/state/feed_loop.hpp"

#include <future>
#include <memory>
#include <utility>

#include <caf/event_based_actor.hpp>
#include <caf/send.hpp>

#include "actors/api/durable/feed_relay.hpp"
#include "actors/common/boot_clock.hpp"
#include "tools/cli/stay.hpp"

namespace paxtor::tools {

namespace {

struct feed_interrupted {
  int signal_number = 0;
};

void interrupt_feed_on(int signal_number) {
  if (signal_number != 0)
    throw feed_interrupted{signal_number};
}

/// One follower of a feed. It is an actor, so that the command can wait for signals too.
class page_asker {
public:
  using answer = caf::expected<session::followed>;

  page_asker(client& node, const detail::call& follow) {
    actor_ = node.system().spawn(
      [api = node.api(), follow, next = next_](caf::event_based_actor* self) -> caf::behavior {
        return {[self, api, follow, next](bool) {
          const auto promise = std::make_shared<std::promise<answer>>(std::move(*next));
          detail::call_sender::send(api, self, follow)
            .then([promise](const session::followed& news) { promise->set_value(news); },
                  [promise](const caf::error& error) { promise->set_value(error); });
        }};
      });
  }
  ~page_asker() { caf::anon_send_exit(actor_, caf::exit_reason::kill); }
  page_asker(const page_asker&) = delete;
  page_asker& operator=(const page_asker&) = delete;

  /// REQUIRES: the last call has its answer.
  [[nodiscard]] std::future<answer> ask() {
    *next_ = {};
    auto future = next_->get_future();
    caf::anon_send(actor_, true);
    return future;
  }

private:
  std::shared_ptr<std::promise<answer>> next_ = std::make_shared<std::promise<answer>>();
  caf::actor actor_;
};

} // namespace

int feed_loop::run(const settings& given, const char* tool,
                   const std::function<void(feed_loop&)>& work) {
  return stay_until_signal(given, tool, [&work](client& joined, signals& stop) {
    try {
      feed_loop loop{joined, stop};
      work(loop);
      return 0;
    } catch (const feed_interrupted& interruption) {
      return interruption.signal_number;
    }
  });
}

void feed_loop::pause(std::chrono::milliseconds time) {
  interrupt_feed_on(wait_for_end(stop_, time));
}

void feed_loop::print(std::string_view text) {
  interrupt_feed_on(write_out(stop_, text));
}

void feed_loop::read(const detail::call& follow, const reader& handlers) {
  page_asker asker{node_, follow};
  bool is_failing = false;
  auto asked_at = actors::boot_now();
  for (bool goes_on = true; goes_on; pause({})) {
    auto future = asker.ask();
    for (; future.wait_for(std::chrono::milliseconds{100}) != std::future_status::ready; pause({}))
      handlers.on_idle();
    const auto news = future.get();
    if (news) {
      if (std::exchange(is_failing, false))
        mention("the cluster answers again");
      goes_on = handlers.on_page(*news, actors::boot_now() - asked_at);
      asked_at = actors::boot_now();
      continue;
    }
    handlers.on_idle();
    const auto error = detail::list_for_error(news.error());
    if (error.ended)
      throw failure{error.problem, code_of(news.error()) == errc::none
                                     ? handlers.status_without_agent
                                     : status_of(news.error())};
    if (!std::exchange(is_failing, true))
      mention(error.problem + "; this command keeps trying");
  }
}

} // namespace paxtor::tools
