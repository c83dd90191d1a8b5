#pragma once

/// \file
/// What a node answers over HTTP, beside the dashboard's files: questions to the cluster, as any
/// user of the C++ API asks them.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <semaphore>
#include <string>
#include <string_view>

#include <caf/actor_system.hpp>
#include <caf/error.hpp>

#include <paxtor/cluster.hpp>

#include "actors/http/server/exchange.hpp"

namespace paxtor::http {

/// Questions to the cluster at one time. More are told to come again, so that a cluster without a
/// leader leaves threads for whoever asks whether this process lives.
inline constexpr std::ptrdiff_t max_questions = 8;
/// Streams of events at one time.
inline constexpr int max_streams = 16;
/// Pages and streams of the feed of changes at one time.
inline constexpr int max_open_feeds = 256;
/// Until the cluster must have answered: longer than a change of leader takes.
inline constexpr std::chrono::milliseconds question_patience{5000};

/// The HTTP status for a query's error.
[[nodiscard]] int status_of(errc code);

/// Thread-safe.
class api {
public:
  /// `cluster_name`: as all its nodes were told.
  api(caf::actor_system& sys, cluster door, std::string cluster_name);

  /// `path`: behind "/api/v1/". Answers are the structs of <paxtor/reports.hpp> as JSON.
  /// It blocks, except for the routes "events" and "changes".
  [[nodiscard]] reply answer(std::string_view path, const request& what);

  /// `yes` if more than half of the voters have stored that they are the voters (L6), else a
  /// refusal. Asks the leader until that has been so once.
  [[nodiscard]] reply once_voters_are_stored(const reply& yes);
  [[nodiscard]] bool are_voters_stored() const { return voters_stored_; }

private:
  /// `rest`: of the path, behind the page's name.
  using page = reply (api::*)(const std::string& rest, const request& what);
  struct route {
    std::string_view name;
    std::string_view rest;       ///< what stands behind it; empty: nothing may
    std::string_view parameters; ///< if there is a `rest`, the first one can take its place
    page answer;
  };
  static const route routes[];

  /// Returns `answer()`, or a refusal if `max_questions` such calls are running.
  template <class Answer>
  [[nodiscard]] reply within_limit(const Answer& answer);

  /// Sends `question(self)` and gives the answer, an X, to `show`.
  template <class X, class Question, class Show>
  [[nodiscard]] reply ask(const Question& question, const Show& show);
  template <class X, class Question>
  [[nodiscard]] reply ask(const Question& question);

  [[nodiscard]] reply at_a_glance(const std::string& rest, const request& what);
  [[nodiscard]] reply members(const std::string& rest, const request& what);
  [[nodiscard]] reply calls(const std::string& rest, const request& what);
  [[nodiscard]] reply locks(const std::string& rest, const request& what);
  [[nodiscard]] reply names(const std::string& rest, const request& what);
  [[nodiscard]] reply types(const std::string& rest, const request& what);
  [[nodiscard]] reply entries(const std::string& bucket, const request& what);
  [[nodiscard]] reply buckets(const std::string& rest, const request& what);
  [[nodiscard]] reply states(const std::string& rest, const request& what);
  [[nodiscard]] reply state(const std::string& key, const request& what);
  [[nodiscard]] reply changes(const std::string& rest, const request& what);
  [[nodiscard]] reply search(const std::string& rest, const request& what);
  [[nodiscard]] reply largest(const std::string& rest, const request& what);
  [[nodiscard]] reply why(const std::string& key, const request& what);
  [[nodiscard]] reply history(const std::string& key, const request& what);
  [[nodiscard]] reply graph(const std::string& rest, const request& what);
  [[nodiscard]] reply events(const std::string& rest, const request& what);

  caf::actor_system& sys_;
  const cluster door_;
  const std::string cluster_name_;
  std::counting_semaphore<max_questions> questions_{max_questions};
  std::atomic<bool> voters_stored_ = false;
  /// Streams may outlive this.
  std::shared_ptr<std::atomic<int>> streams_ = std::make_shared<std::atomic<int>>(0);
  std::shared_ptr<std::atomic<int>> feeds_ = std::make_shared<std::atomic<int>>(0);
};

} // namespace paxtor::http
