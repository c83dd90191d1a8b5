// F7 on a real connection: long frames in pieces, and urgent frames between them.

#include <array>
#include <memory>
#include <string>
#include <vector>

#include <poll.h>
#include <sys/socket.h>

#include <doctest/doctest.h>

#include "net/transport/transport.hpp"

namespace net_pieces_test {

using namespace paxtor::net;

namespace {

struct no_receiver : receiver {
  void heard(const connection_ptr&, mailbox, std::string) override {}
  void closed(const connection_ptr&, const std::string&) override {}
};

/// Sends all frames before the other side reads any, and returns them as they arrive.
std::vector<std::string> carry(const std::vector<std::string>& frames) {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) == 0);
  const int buffer_bytes = 64 << 10;
  REQUIRE(::setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes)) == 0);
  channel far_end{ends[1]};
  const auto link = std::make_shared<connection>(channel{ends[0]}, 0);
  link->prioritize([](std::string_view frame) { return frame == "urgent"; });
  for (const auto& frame : frames)
    REQUIRE(link->send(mailbox::agent, frame));
  transport loop;
  loop.adopt(link, std::make_shared<no_receiver>());
  frame_reader reader{max_node_frame};
  std::vector<std::string> arrived;
  pollfd readable{far_end.fd(), POLLIN, 0};
  std::array<char, 5000> bytes{};
  std::size_t size = 0;
  while (arrived.size() < frames.size() && ::poll(&readable, 1, 60'000) == 1
         && far_end.receive(bytes.data(), bytes.size(), size) != tls_io::closed) {
    reader.add({bytes.data(), size});
    auto to = mailbox::none;
    for (std::string frame; reader.next(to, frame) == frame_reader::outcome::frame;)
      arrived.push_back(frame);
  }
  CHECK(link->unsent() == 0);
  loop.stop();
  return arrived;
}

} // namespace

TEST_CASE("F7: an urgent frame overtakes on a connection, and the others keep their order") {
  std::string large;
  while (large.size() < 1'000'000)
    large += std::to_string(large.size());
  const std::string two_pieces(2 * paxtor::piece_bytes, 'x');
  using frames = std::vector<std::string>;
  const frames sent{large, "small", two_pieces, "urgent"};
  CHECK((carry(sent) == frames{"urgent", large, "small", two_pieces}));
}

TEST_CASE("pieces make no frame that is longer than the limit") {
  frame_reader reader{10};
  std::string bytes;
  append_framed(bytes, mailbox::agent, "123456", frame_part::piece);
  auto to = mailbox::none;
  std::string frame;
  reader.add(bytes);
  CHECK(reader.next(to, frame) == frame_reader::outcome::none);
  reader.add(bytes);
  CHECK(reader.next(to, frame) == frame_reader::outcome::too_long);
}

} // namespace net_pieces_test
