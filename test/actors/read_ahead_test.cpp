// The bytes of a wire without TLS, read as CAF's stream reads them.

#include <algorithm>
#include <array>
#include <cstddef>
#include <random>
#include <string>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <doctest/doctest.h>

#include "net/caf/remoting/read_ahead_policy.hpp"

namespace read_ahead_test {

using policy = paxtor::net::read_ahead_policy;

namespace {

class reader {
public:
  reader() {
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends_.data())
            == 0);
  }
  ~reader() {
    ::close(ends_[0]);
    ::close(ends_[1]);
  }
  reader(const reader&) = delete;
  reader& operator=(const reader&) = delete;
  reader(reader&&) = delete;
  reader& operator=(reader&&) = delete;

  void send(const std::string& bytes) const {
    REQUIRE(::write(ends_[1], bytes.data(), bytes.size()) == std::ssize(bytes));
  }
  void hang_up() const { ::shutdown(ends_[1], SHUT_WR); }

  [[nodiscard]] bool is_ready() const {
    pollfd ready{ends_[0], POLLIN, 0};
    return ::poll(&ready, 1, 0) == 1;
  }

  /// One event of CAF's loop: up to `most` reads, and more only while the policy insists.
  void on_ready(std::size_t size, int most) {
    for (int reads = 0; reads < most || policy_.must_read_more(ends_[0], size); ++reads) {
      std::string part(size, '?');
      std::size_t moved = size;
      is_closed_ = policy_.read_some(moved, ends_[0], part.data(), size) == policy::state::failure;
      if (is_closed_ || moved == 0)
        return;
      REQUIRE(moved <= size);
      got_ += part.substr(0, moved);
    }
  }

  [[nodiscard]] const std::string& got() const { return got_; }
  [[nodiscard]] bool is_closed() const { return is_closed_; }

private:
  std::array<int, 2> ends_{};
  policy policy_;
  std::string got_;
  bool is_closed_ = false;
};

} // namespace

TEST_CASE("read ahead: every byte arrives in order, and none waits for a later message") {
  constexpr auto ahead = policy::bytes_ahead;
  constexpr std::array<std::size_t, 8> sizes{1,         28,    29,        200,
                                             ahead - 1, ahead, ahead + 1, 3 * ahead};
  for (unsigned seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    reader wire;
    std::string sent;
    for (int round = 0; round < 20; ++round) {
      std::string bytes(sizes.at(random() % sizes.size()), '\0');
      std::ranges::generate(bytes, [&random] { return static_cast<char>(random()); });
      wire.send(bytes);
      sent += bytes;
      for (int events = 0; wire.is_ready() && events < 100; ++events)
        wire.on_ready(sizes.at(random() % sizes.size()), 1 + static_cast<int>(random() % 3));
      REQUIRE(wire.got() == sent);
      REQUIRE(!wire.is_closed());
    }
  }
}

TEST_CASE("read ahead: the end of a connection comes after its last bytes") {
  reader wire;
  wire.on_ready(4, 50);
  CHECK(!wire.is_closed());
  wire.send("the last message");
  wire.hang_up();
  wire.on_ready(4, 50);
  CHECK(wire.got() == "the last message");
  wire.on_ready(4, 50);
  CHECK(wire.is_closed());
}

} // namespace read_ahead_test
