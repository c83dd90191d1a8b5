#include "net/guardian/voter_link.hpp"

#include <algorithm>

#include "libpaxtor/base/text.hpp"

namespace paxtor::guardian {

namespace {

/// Attempts follow each other at most this far apart once the ward has ended.
constexpr std::chrono::milliseconds hurried_max{250};

} // namespace

struct voter_link::relay final : net::receiver {
  voter_link* to = nullptr;

  void heard(const net::connection_ptr&, net::mailbox, std::string frame) override {
    if (to != nullptr)
      to->on_frame(frame);
  }
  void closed(const net::connection_ptr&, const std::string& why) override {
    if (to != nullptr)
      to->on_closed(why);
  }
};

voter_link::voter_link(link_context& context, voter_address where, generator random)
    : context_(context),
      where_(std::move(where)),
      random_(random),
      relay_(std::make_shared<relay>()),
      redial_(context.loop, [this] { dial(); }) {
  relay_->to = this;
  redial_.set(clock::now());
}

voter_link::~voter_link() {
  relay_->to = nullptr;
  if (link_)
    link_->cut("");
}

void voter_link::hurry() {
  hurries_until_ = clock::now() + redial_max;
  if (link_ || dialer_)
    return;
  backoff_ = {};
  redial_.set(clock::now());
}

std::optional<clock::time_point> voter_link::refused_since() const {
  return dialer_ && dialer_->taken() ? std::nullopt : refused_since_;
}

void voter_link::dial() {
  net::addresses found{{}, "it has no resolved IP address"};
  for (const auto& host : where_.hosts)
    for (const auto& one : net::look_up({host, where_.port}, AI_NUMERICHOST).all)
      found.all.push_back(one);
  net::dial_options options{join_text(where_.hosts, ", ") + " port " + std::to_string(where_.port),
                            net::guardian_preamble, context_.own_id, dial_timeout, nullptr};
  if (context_.tls)
    options.secure = [this](int fd, bool accepted) {
      // The node beside it logs what is new about certificates.
      std::string news;
      return net::make_tls_session(context_.tls->context(news).get(), fd, accepted);
    };
  dialer_.emplace(context_.loop, std::move(options),
                  [this](net::dial_result result) { on_dialed(std::move(result)); });
  dialer_->start(std::move(found));
}

void voter_link::on_dialed(net::dial_result result) {
  dialer_.reset();
  if (!result.refused)
    refused_since_.reset();
  else if (!refused_since_)
    refused_since_ = clock::now();
  if (result.socket.fd() < 0)
    return retry(result.why);
  link_ = std::make_shared<net::connection>(std::move(result.socket), 0, net::max_guardian_frame);
  linked_at_ = clock::now();
  context_.transport.adopt(link_, relay_);
  context_.changed(*this, {});
}

void voter_link::on_frame(const std::string& frame) {
  asked_at_.reset();
  context_.heard(frame);
}

void voter_link::on_closed(const std::string& why) {
  link_ = nullptr;
  asked_at_.reset();
  // Not after every link: a voter that has too many guardians takes it, and closes it at once.
  if (clock::now() - linked_at_ >= redial_max) {
    backoff_ = {};
    told_.clear();
  }
  retry(why.empty() ? "the link was closed" : why);
}

void voter_link::retry(const std::string& why) {
  const auto now = clock::now();
  backoff_ = std::clamp(backoff_ * 2, redial_min, now < hurries_until_ ? hurried_max : redial_max);
  const auto half = static_cast<std::uint64_t>(backoff_.count()) / 2;
  redial_.set(now + std::chrono::milliseconds{half + random_.below(half + 1)});
  context_.changed(*this, told_.insert(why).second ? why : std::string{});
}

void voter_link::say(const std::string& frame) {
  if (!link_)
    return;
  const auto now = clock::now();
  asked_at_ = asked_at_.value_or(now);
  if (now - *asked_at_ > dial_timeout)
    link_->cut("no answer in time");
  else if (link_->unsent() == 0)
    link_->send(net::mailbox::proposer, frame);
}

} // namespace paxtor::guardian
