#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <paxtor/errc.hpp>

#include "libpaxtor/base/ids.hpp"
#include "libpaxtor/base/random.hpp"
#include "libpaxtor/base/term.hpp"
#include "test/sim/event_queue.hpp"
#include "test/sim/mail_checker.hpp"
#include "test/sim/network.hpp"
#include "test/sim/state_call.hpp"

namespace paxtor::sim {

/// R20: the singletons that a request makes call each other, by their numbers.
struct call_chain {
  /// The first one gets the request, and asks the next one before it answers.
  std::vector<std::uint64_t> stops{};
  /// Each answers as it asks the next one, and the last asks the first, until the deploy_trial
  /// ends.
  bool never_rests = false;
};

/// What nodes send each other about a singleton.
struct letter {
  enum class kind : std::uint8_t {
    fetch,          ///< give me its handle
    given,          ///< here it is
    not_given,      ///< it does not run here, or moves
    message,        ///< a request for the singleton
    answer,         ///< to a message
    no_answer,      ///< the singleton has ended, or has dropped its promise
    let_go,         ///< send it nothing more
    let_gone,       ///< nothing more of this node is under way
    link_ended,     ///< all before has arrived, and nothing more comes over this link
    instance_ended, ///< to those that got its handle
    wants_passage,  ///< a request of a singleton waits for it
    passage,        ///< `message` is a session::passage_for
    end_wait,       ///< the caller with the ticket `message` has hung up
  } what = kind::fetch;
  term name;
  token grant;
  /// Its number; of `fetch`, `given` and `not_given` the question's.
  std::uint64_t message = 0;
  /// Of `given`, `message`, `end_wait` and `instance_ended`.
  local_actor_id instance{};
  /// The link that it came by, or that has ended. The mail sets it.
  std::uint64_t link = 0;
  /// Of `message`, in runs with saved state.
  state_call call{};
  /// Of `answer` and `no_answer`: the error that the caller gets, if any.
  errc code = errc::none;
  /// R15, of `fetch`: the number of the message that it takes along, with `call`. 0: none.
  std::uint64_t first_call = 0;
  /// Of `message`, and with `first_call`.
  call_chain chain{};
};

/// The links between nodes that users' messages take: in order, and lost only with the link, whose
/// end both sides hear of behind what has arrived. They end where the network is cut, and with
/// their processes; the next letter makes a new one.
class mail {
public:
  /// Something has arrived: the process takes it when it runs. Returns false if nobody is there.
  using arrival = std::function<bool(process_number to, process_number from)>;

  mail(event_queue& events, const network& net, const knobs& how, mail_checker& letters)
      : events_(events), net_(net), how_(how), letters_(letters) {}

  void attach(generator random, arrival arrives) {
    random_ = random;
    arrives_ = std::move(arrives);
  }

  /// The number of the link that the next letter takes.
  [[nodiscard]] std::uint64_t link(process_number from, process_number to) {
    return all_[{from, to}].link;
  }

  /// `only_link`: nothing is sent by another one.
  void send(process_number from, process_number to, letter what,
            std::optional<std::uint64_t> only_link = {});

  /// The oldest that has arrived at `to` from `from`.
  [[nodiscard]] std::optional<letter> take(process_number to, process_number from);

  /// As a reset of its connection does. What is under way is lost.
  void end_link(process_number one, process_number other);

  /// Every link of this process ends with it.
  void process_ended(process_number which);

private:
  struct direction {
    std::deque<letter> under_way;
    std::deque<letter> arrived;
    std::uint64_t link = 1;
    moment last{};
  };

  void arrive(process_number from, process_number to, std::uint64_t link);
  void end_direction(process_number from, process_number to);
  void lose(std::deque<letter>& what);

  event_queue& events_;
  const network& net_;
  const knobs& how_;
  mail_checker& letters_;
  generator random_{0};
  arrival arrives_;
  std::map<std::pair<process_number, process_number>, direction> all_;
};

} // namespace paxtor::sim
