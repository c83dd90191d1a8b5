#include "net/links/guardian_server.hpp"

#include <utility>
#include <variant>

#include "libpaxtor/session/wire/frame.hpp"

namespace paxtor::net {

namespace {

/// I42. Empty: it is a certificate of this guardian's.
const char* problem_with(const session::frame& what, node_id guardian) {
  const auto* from = std::get_if<session::node_frame>(&what);
  if (from == nullptr)
    return "it sent a frame that guardians may not send";
  const auto* asks = std::get_if<session::certify>(&from->what);
  if (asks == nullptr || asks->proof.proof != registry::end_reason::process_died)
    return "it sent a request that guardians may not send";
  if (from->from != guardian || from->relayed_by.valid())
    return "it used another sender's id";
  return "";
}

} // namespace

guardian_server::guardian_server(std::shared_ptr<peer_table> peers, std::string node_name,
                                 std::size_t most)
    : peers_(std::move(peers)), node_name_(std::move(node_name)), most_(most) {}

connection_ptr guardian_server::adopt(transport& by, channel socket, node_id guardian) {
  auto link = std::make_shared<connection>(std::move(socket), guardian.value, max_guardian_frame,
                                           max_answers_waiting);
  {
    std::lock_guard guard{mutex_};
    // What is turned away is closed here; its guardian tries again, later.
    if (dismissed_ || linked_.size() >= most_)
      return nullptr;
    linked_.insert(link);
  }
  peers_->guardian_linked(guardian, link);
  by.adopt(link, shared_from_this());
  return link;
}

void guardian_server::dismiss() {
  std::lock_guard guard{mutex_};
  dismissed_ = true;
  for (const auto& one : linked_)
    one->cut("");
}

std::size_t guardian_server::linked() const {
  std::lock_guard guard{mutex_};
  return linked_.size();
}

std::uint64_t guardian_server::cut() const {
  std::lock_guard guard{mutex_};
  return cuts_.count();
}

void guardian_server::closed(const connection_ptr& from, const std::string& why) {
  {
    std::lock_guard guard{mutex_};
    linked_.erase(from);
    if (!why.empty())
      cuts_.log(level::warn, "disconnected a guardian", {{"node", node_name_}, {"why", why}});
  }
  peers_->guardian_unlinked(node_id{from->peer()}, from); // I44
}

void guardian_server::heard(const connection_ptr& from, mailbox, std::string bytes) {
  session::frame decoded;
  if (session::decode_frame(bytes, decoded) != session::frame_error::none)
    return from->cut("it sent a malformed frame");
  if (const auto* why = problem_with(decoded, node_id{from->peer()}); *why != '\0')
    return from->cut(why);
  const auto cluster = peers_->self().cluster;
  // Before the cluster is formed there is nothing to certify; the guardian sends it again.
  if (!cluster.valid())
    return;
  auto& frame = std::get<session::node_frame>(decoded);
  // A guardian does not know the cluster's id; it can only mean the one that it is linked with.
  frame.cluster = cluster;
  peers_->deliver(mailbox::proposer, peer_table::wrap(session::encode_frame(frame)));
}

} // namespace paxtor::net
