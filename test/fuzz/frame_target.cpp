// Frames as they come from a link: any bytes give a frame or an error, and a frame that was read is
// written and read again as the same.

#include <utility>
#include <vector>

#include "libpaxtor/session/wire/frame.hpp"
#include "net/transport/link.hpp"
#include "test/fuzz/fuzz.hpp"

namespace paxtor::fuzz {

namespace {

/// What decodes as `T` must encode to something that decodes to the same.
template <class T>
bool round_trip(std::string_view bytes) {
  T first;
  if (!decode(bytes, first))
    return false;
  const auto written = encode(first);
  T second;
  fuzz::require(decode(written, second), "what was decoded, encoded again, can be decoded");
  fuzz::require(encode(second) == written, "what is decoded twice is the same");
  return true;
}

using read_frames = std::vector<std::pair<net::mailbox, std::string>>;

/// What a link reads if its bytes come in pieces of this size.
read_frames read_link(std::string_view bytes, std::size_t piece) {
  read_frames result;
  net::frame_reader reader;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    reader.add(bytes.substr(at, piece));
    for (;;) {
      auto to = net::mailbox::none;
      std::string frame;
      const auto outcome = reader.next(to, frame);
      if (outcome == net::frame_reader::outcome::none)
        break;
      if (outcome != net::frame_reader::outcome::frame)
        return result;
      fuzz::require(to <= net::mailbox::users, "a frame is for a mailbox that there is");
      result.emplace_back(to, std::move(frame));
    }
    fuzz::require(reader.size() <= bytes.size(), "a link keeps no more than it was sent");
  }
  return result;
}

void read_as_preamble(std::string_view bytes) {
  const auto words = bytes.substr(0, net::words_bytes);
  const auto preamble = net::preamble_in(words);
  if (preamble.empty())
    return;
  for (std::size_t size = 0; size < words.size(); ++size)
    fuzz::require(!net::preamble_in(words.substr(0, size)).empty(),
                  "a caller is let in however its bytes come");
  fuzz::require(words.size() < net::words_bytes
                  || net::words_of(preamble, net::id_in(words)) == words,
                "only what a caller of ours says is let in");
}

void read_as_link(std::string_view bytes) {
  const auto at_once = read_link(bytes, bytes.size() + 1);
  fuzz::require(at_once == read_link(bytes, 1) && at_once == read_link(bytes, 7),
                "the same frames are read however the bytes come");
  if (bytes.size() > net::max_guardian_frame)
    return;
  auto stream = net::framed(net::mailbox::agent, bytes);
  stream += bytes;
  const auto read = read_link(stream, 16);
  fuzz::require(!read.empty() && read.front().first == net::mailbox::agent
                  && read.front().second == bytes,
                "what was framed is read");
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes{reinterpret_cast<const char*>(data), size};
  read_as_preamble(bytes);
  read_as_preamble(std::string{net::any_preamble}.append(bytes));
  read_as_link(bytes);
  session::frame what;
  if (session::decode_frame(bytes, what) == session::frame_error::none) {
    ++fuzz::taken;
    const auto written = session::encode_frame(what);
    session::frame again;
    fuzz::require(session::decode_frame(written, again) == session::frame_error::none,
                  "a frame that was read can be read again");
    fuzz::require(session::encode_frame(again) == written, "a frame read twice is the same");
  }
  // What frames carry as bytes, and logs keep.
  if (round_trip<registry::command>(bytes) || round_trip<std::vector<paxos::entry>>(bytes)
      || round_trip<paxos::configuration>(bytes))
    ++fuzz::taken;
  return 0;
}

} // namespace paxtor::fuzz
