#include "test/sim/cluster_records.hpp"

#include <optional>
#include <stdexcept>
#include <utility>

#include "libpaxtor/session/voter/new_cluster.hpp"
#include "libpaxtor/session/voter/replay.hpp"

namespace paxtor::sim {

cluster_record::cluster_record(cluster_id cluster, const paxos::configuration& first,
                               backup_ptr restored_from)
    : id(cluster),
      founders(first),
      origin(std::move(restored_from)),
      agreement(first, origin ? origin->seed.upto : slot{}) {
  if (origin) {
    log.continue_from(origin->past);
    puts.inherit_offers(origin->puts);
  }
}

backup_ptr cluster_record::save(slot upto) const {
  auto made = std::make_shared<backup>();
  session::replay state{origin ? std::optional{origin->seed} : std::nullopt};
  if (origin)
    made->past = origin->past;
  while (state.upto() < upto) {
    made->past.values.push_back(agreement.chosen(state.upto().next())->value);
    state.apply(made->past.values.back());
  }
  made->past.restored_after.insert(upto);
  auto image = session::first_image(state.state().image());
  if (!image)
    throw std::runtime_error{"the image of a backup cannot be read"};
  made->seed = {upto, state.last(), {}, std::move(*image)};
  made->puts = puts;
  return made;
}

cluster_record& cluster_records::add(cluster_id cluster, const paxos::configuration& founders,
                                     const backup_ptr& origin) {
  return all_.try_emplace(cluster, cluster, founders, origin).first->second;
}

cluster_record* cluster_records::find(cluster_id cluster) {
  const auto found = all_.find(cluster);
  return found != all_.end() ? &found->second : nullptr;
}

} // namespace paxtor::sim
