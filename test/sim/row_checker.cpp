#include "test/sim/row_checker.hpp"

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::sim {

deed_id row_checker::did(const deed& done) {
  deeds_.push_back(done);
  return deeds_.size() - 1;
}

verdict row_checker::saved(cluster_id cluster, const cell_change& change) {
  if (change.by_operator)
    done_.erase({cluster, change.key});
  const auto part = change.written.find(deed_row);
  session::stored_row row;
  if (part == change.written.end() || !paxtor::decode(part->second.view(), row))
    return {};
  std::set<deed_id> added;
  for (auto id = turn_of_value(row.content.view()); id != 0 && !saved_.contains({cluster, id});
       id = deeds_.at(id).parent)
    added.insert(id);
  for (const auto id : added)
    if (auto bad = judge({cluster, change.key}, id))
      return bad;
  return {};
}

verdict row_checker::judge(const state_checker::place& where, deed_id id) {
  const auto& done = deeds_.at(id);
  const auto fault = [&](const char* text) {
    return wrong("exactly once", "deed " + std::to_string(id) + " of " + name_of_cell(where.key)
                                   + ", about deed " + std::to_string(done.about) + ", " + text);
  };
  saved_.emplace(where.cluster, id);
  if (done.what == deed::kind::sent || done.what == deed::kind::alarm_set)
    return {};
  if (!saved_.contains({where.cluster, done.about}))
    return fault("is saved before its cause");
  if (!done_[where].emplace(done.what, done.about).second)
    return fault("takes effect a second time");
  if (done.what == deed::kind::received) {
    const auto before = deeds_.at(done.about).about;
    ever_received_.emplace(where.cluster, done.about);
    return before == 0 || ever_received_.contains({where.cluster, before})
             ? verdict{}
             : fault("overtakes an earlier message");
  }
  ++effects_;
  if (done.what == deed::kind::answered
      && (!saved_.contains({where.cluster, done.answer})
          || deeds_.at(done.answer).about != done.about))
    return fault("has an answer that the receiver has not saved for it");
  return {};
}

} // namespace paxtor::sim
