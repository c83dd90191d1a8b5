#include "test/sim/row_checker.hpp"

#include "libpaxtor/base/codec.hpp"
#include "libpaxtor/session/durable/outgoing_message.hpp"
#include "libpaxtor/session/durable/row_table.hpp"

namespace paxtor::sim {

namespace {

/// None if the part is no message, or its sender has had the outcome.
std::optional<session::outgoing_message> open_request_in(const std::string& name,
                                                         const blob& bytes) {
  session::stored_row row;
  if (!name.starts_with("out:") || !paxtor::decode(bytes.view(), row))
    return std::nullopt;
  auto message = session::message_in(row.content.view());
  return message && !message->answered ? message : std::nullopt;
}

} // namespace

deed_id row_checker::did(const deed& done) {
  deeds_.push_back(done);
  return deeds_.size() - 1;
}

verdict row_checker::saved(cluster_id cluster, const cell_change& change) {
  const state_checker::place where{cluster, change.key};
  if (change.is_ack)
    return {};
  if (change.by_operator) {
    auto before = std::exchange(cells_[where], {});
    if (change.keeps_answers)
      cells_[where].taken = std::move(before.taken);
    on_imported(where, change.written);
  }
  std::set<deed_id> added;
  const auto part = change.written.find(deed_row);
  if (session::stored_row row;
      part != change.written.end() && paxtor::decode(part->second.view(), row))
    for (auto id = turn_of_value(row.content.view()); id != 0 && !saved_.contains({cluster, id});
         id = deeds_.at(id).parent)
      added.insert(id);
  for (const auto id : added)
    if (auto bad = judge(where, id))
      return bad;
  return judge_outbox(where, change.written);
}

void row_checker::on_imported(const state_checker::place& where,
                              const registry::cell_parts& written) {
  for (const auto& [name, bytes] : written) {
    const auto message = open_request_in(name, bytes);
    if (!message)
      continue;
    const auto id = std::stoull(message->answer_id);
    saved_.emplace(where.cluster, id);
    cells_[where].open_requests.insert(id);
    auto& known = fates_[{where.cluster, id}];
    known.is_imported = known.is_withdrawn = true;
    known.outcome.reset();
  }
}

verdict row_checker::job_begins(cluster_id cluster, deed_id job) {
  auto& known = fates_[{cluster, job}];
  known.job_has_begun = true;
  if (known.outcome != deed::kind::not_run)
    return {};
  return wrong("exactly once", "the job of deed " + std::to_string(job)
                                 + " begins, but its sender has saved that it never will");
}

verdict row_checker::judge(const state_checker::place& where, deed_id id) {
  const auto& done = deeds_.at(id);
  saved_.emplace(where.cluster, id);
  const bool is_request = done.what == deed::kind::sent || done.what == deed::kind::kept;
  if (is_request)
    cells_[where].open_requests.insert(id);
  if (is_request || done.what == deed::kind::alarm_set)
    return {};
  const char* fault = nullptr;
  if (!saved_.contains({where.cluster, done.about}))
    fault = "is saved before its cause";
  else if (done.what != deed::kind::received && done.what != deed::kind::rang)
    fault = judge_outcome(where, done);
  else if (!cells_[where].taken.insert(done.about).second
           && !fates_[{where.cluster, done.about}].is_imported)
    fault = "takes effect a second time";
  else if (done.what == deed::kind::received)
    fault = judge_receipt(where, done.about);
  else
    ++effects_;
  if (fault == nullptr)
    return {};
  return wrong("exactly once", "deed " + std::to_string(id) + " of " + name_of_cell(where.key)
                                 + ", about deed " + std::to_string(done.about) + ", " + fault);
}

const char* row_checker::judge_receipt(const state_checker::place& where, deed_id message) {
  auto& known = fates_[{where.cluster, message}];
  known.receiver = where;
  if (known.outcome == deed::kind::not_run)
    return "runs, but its sender has saved that it never will";
  if (deeds_.at(message).what == deed::kind::kept && !retried_.contains(message))
    return "was refused, and runs again without a retry";
  if (known.is_imported)
    return nullptr;
  if (known.is_overtaken && known.outcome != deed::kind::unknown
      && known.outcome != deed::kind::erased)
    return "runs after a later message";
  for (auto id = deeds_.at(message).about; id != 0; id = deeds_.at(id).about) {
    auto& earlier = fates_[{where.cluster, id}];
    if (earlier.receiver || earlier.is_overtaken)
      break;
    // The receiver hears of a withdrawal before the sender has the outcome.
    if (!earlier.is_withdrawn
        && earlier.outcome.value_or(deed::kind::answered) == deed::kind::answered)
      return "overtakes an earlier message";
    earlier.is_overtaken = true;
  }
  return nullptr;
}

const char* row_checker::judge_outcome(const state_checker::place& where, const deed& done) {
  auto& known = fates_[{where.cluster, done.about}];
  if (std::exchange(known.outcome, done.what))
    return "is a second outcome";
  cells_[where].open_requests.erase(done.about);
  ++(done.what == deed::kind::answered ? effects_ : given_up_);
  // A receiver that an operator has erased does not know what it has run.
  const bool has_run =
    known.job_has_begun || (known.receiver && cells_[*known.receiver].taken.contains(done.about));
  if (done.what == deed::kind::not_run && has_run)
    return "says that it has not run, but it has";
  if (done.answer != 0
      && (!saved_.contains({where.cluster, done.answer})
          || deeds_.at(done.answer).about != done.about))
    return "has an answer that the receiver has not saved for it";
  return nullptr;
}

verdict row_checker::judge_outbox(const state_checker::place& where,
                                  const registry::cell_parts& written) {
  auto& cell = cells_[where];
  for (const auto& [name, bytes] : written) {
    if (!name.starts_with("out:"))
      continue;
    cell.open_rows.erase(name);
    const auto message = open_request_in(name, bytes);
    if (!message)
      continue;
    const auto id = cell.open_rows[name] = std::stoull(message->answer_id);
    if (message->withdrawn != session::withdrawal::none)
      fates_[{where.cluster, id}].is_withdrawn = true;
  }
  const auto fault = [&](deed_id id, const char* text) {
    return wrong("exactly once", "the request of deed " + std::to_string(id) + " of "
                                   + name_of_cell(where.key) + text);
  };
  auto without_row = cell.open_requests;
  for (const auto& [name, id] : cell.open_rows)
    if (without_row.erase(id) == 0)
      return fault(id, " is in the outbox, but awaits no outcome");
  for (const auto id : without_row) {
    if (!heard_answers_.contains(id))
      return fault(id, " has left the outbox without an outcome");
    if (const auto* text = judge_outcome(where, {deed::kind::answered, id}))
      return fault(id, (std::string{" gets an answer that "} + text).c_str());
  }
  return {};
}

} // namespace paxtor::sim
