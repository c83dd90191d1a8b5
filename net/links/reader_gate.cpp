#include "net/links/reader_gate.hpp"

#include <utility>
#include <variant>

#include "libpaxtor/session/voter/reader_rights.hpp"
#include "net/links/hello.hpp"

namespace paxtor::net {

bool is_readers_link(const connection& link) {
  return link.names() && is_reader(*link.names());
}

void pass_readers_frame(const peer_table& peers, connection& from, mailbox to,
                        const std::string& bytes) {
  session::frame decoded;
  if (to != mailbox::proposer
      || session::decode_frame(bytes, decoded) != session::frame_error::none)
    return;
  auto* request = std::get_if<session::node_frame>(&decoded);
  const auto reader = peers.find(from.admitted());
  const auto self = peers.self();
  if (request == nullptr || !reader || !self.voter.valid())
    return;
  auto screened = session::screen_for_reader(std::move(request->what), reader->hello.node_name);
  const auto version = session::version_in(bytes);
  for (auto& refusal : screened.refusals)
    from.send(mailbox::agent,
              session::encode_frame(session::voter_frame{request->cluster, self.voter,
                                                         request->from, std::move(refusal)},
                                    version));
  if (!screened.allowed)
    return;
  request->what = std::move(*screened.allowed);
  peers.deliver(to, peer_table::wrap(session::encode_frame(decoded, version)));
}

} // namespace paxtor::net
