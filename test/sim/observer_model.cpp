#include "test/sim/observer_model.hpp"

#include "test/sim/lock_model.hpp"
#include "test/sim/process.hpp"
#include "test/sim/script.hpp"

namespace paxtor::sim {

void observer_model::start(generator random) {
  random_ = random;
  ask();
}

void observer_model::ask() {
  // Now and then the actor is slow.
  home_.later(draw(random_, duration{}, all_.how.hold / (random_.chance(10) ? 1 : 100)), [this] {
    if (node_.leaving())
      return;
    oldest_ = home_.record().log.reads().asked("holders " + lock_key(0).text());
    node_.use([this](session::agent&, time_point now) {
      node_.core().observers().next(now, 1, lock_key(0));
    });
  });
}

void observer_model::on_report(const holder_report& report) {
  const auto text = holders_text(report.holders);
  all_.note(report.holders.size(), home_.name() + " observes '" + text + "' " + report.problem);
  auto& log = home_.record().log;
  if (report == last_ || (!report.current && report.holders != last_.holders))
    all_.judge.hear(wrong("observer", home_.name() + " is told '" + text + "' without a reason"));
  if (report.current)
    all_.judge.hear(log.reads().answered("holders " + report.key, text, oldest_, log.last(), ""));
  last_ = report;
  ask();
}

std::string observer_model::unsettled() const {
  if (!all_.how.sharing || node_.leaving())
    return {};
  const auto truth =
    holders_text(home_.record().log.judged().locks().holders_of(lock_key(0).text()));
  return last_.current && holders_text(last_.holders) == truth ? "" : "its observer is out of date";
}

} // namespace paxtor::sim
