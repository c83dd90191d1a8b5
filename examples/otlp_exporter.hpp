#pragma once

/// \file
/// Exports the spans of `paxtor::on_span` in OTLP/JSON, the JSON encoding of OpenTelemetry's
/// protocol. It needs no tracing library. docs/guide/traces.md explains it.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstddef>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>
#include <paxtor/trace.hpp>

namespace otlp {

inline nlohmann::json attribute(const char* key, const char* type, const nlohmann::json& value) {
  return {{"key", key}, {"value", {{type, value}}}};
}

/// OTLP/JSON has ids in hex, enums as numbers, and 64-bit integers as strings.
inline nlohmann::json encode_span(const paxtor::trace_span& span) {
  constexpr int internal = 1;
  constexpr int server = 2;
  constexpr int consumer = 5;
  constexpr int status_error = 2;
  static const std::map<paxtor::span_kind, std::pair<int, const char*>> kinds{
    {paxtor::span_kind::request, {server, "request"}},
    {paxtor::span_kind::durable_message, {consumer, "durable_message"}},
    {paxtor::span_kind::job, {internal, "job"}},
    {paxtor::span_kind::answer, {consumer, "answer"}}};
  const auto unix_nanos = [](std::chrono::system_clock::time_point time) {
    return std::to_string(std::chrono::nanoseconds{time.time_since_epoch()}.count());
  };
  const auto millis = [](const char* key, std::chrono::duration<double, std::milli> time) {
    return attribute(key, "doubleValue", time.count());
  };
  const auto& [kind, cause] = kinds.at(span.kind);
  nlohmann::json encoded{
    {"traceId", span.context.trace_id()},
    {"spanId", span.context.span_id()},
    {"parentSpanId", span.parent_span_id},
    // Backends group spans by name, so the key is not part of it.
    {"name", span.type + ' ' + span.name},
    {"kind", kind},
    {"startTimeUnixNano", unix_nanos(span.start)},
    {"endTimeUnixNano", unix_nanos(span.end)},
    {"attributes",
     {attribute("paxtor.type", "stringValue", span.type),
      attribute("paxtor.key", "stringValue", span.key),
      attribute("paxtor.kind", "stringValue", cause),
      attribute("paxtor.not_yet", "boolValue", span.is_not_yet),
      millis("paxtor.waited_ms", span.waited), millis("paxtor.mailbox_ms", span.mailbox),
      millis("paxtor.handler_ms", span.handler), millis("paxtor.save_ms", span.save)}}};
  if (!span.error.empty())
    encoded["status"] = {{"code", status_error}, {"message", span.error}};
  return encoded;
}

/// One `ExportTraceServiceRequest`, on one line. Each host is an instance of `service`.
inline std::string encode_request(const std::string& service,
                                  std::span<const paxtor::trace_span> spans) {
  std::map<std::string, nlohmann::json> spans_of_host;
  for (const auto& span : spans)
    spans_of_host[span.node].push_back(encode_span(span));
  auto resources = nlohmann::json::array();
  for (auto& [host, encoded] : spans_of_host) {
    auto& entry = resources.emplace_back();
    entry["resource"]["attributes"] = {attribute("service.name", "stringValue", service),
                                       attribute("service.instance.id", "stringValue", host)};
    entry["scopeSpans"][0] = {{"scope", {{"name", "paxtor"}}}, {"spans", std::move(encoded)}};
  }
  // An error's text need not be UTF-8, but JSON must.
  return nlohmann::json{{"resourceSpans", std::move(resources)}}.dump(
    -1, ' ', false, nlohmann::json::error_handler_t::replace);
}

/// Delivers one request, on the exporter's thread. It may block, and throws if it fails.
using sender = std::function<void(const std::string& request)>;

/// Appends each request as a line. It opens the file each time, so that you can rotate it.
inline sender to_file(const std::string& path) {
  return [path](const std::string& request) {
    std::ofstream file{path, std::ios::app};
    if (!(file << request + '\n' << std::flush))
      throw std::runtime_error{"cannot write to " + path};
  };
}

/// Sends spans in batches, from its own thread. It drops those that do not fit into its queue, and
/// those whose sender throws, and says so on stderr. Its destructor sends the rest.
class exporter {
public:
  static constexpr std::size_t batch_size = 256;
  static constexpr std::size_t max_queued = 16 * batch_size;
  static constexpr std::chrono::seconds max_delay{1};

  exporter(std::string service, sender send)
      : service_(std::move(service)), send_(std::move(send)), thread_([this] { run(); }) {}
  ~exporter() {
    {
      const std::lock_guard guard{mutex_};
      is_stopping_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }
  exporter(const exporter&) = delete;
  exporter& operator=(const exporter&) = delete;
  exporter(exporter&&) = delete;
  exporter& operator=(exporter&&) = delete;

  /// Any thread may call it. It never waits for the sender.
  void add(const paxtor::trace_span& span) {
    const std::lock_guard guard{mutex_};
    if (queue_.size() < max_queued)
      queue_.push_back(span);
    else
      ++dropped_;
    if (queue_.size() == batch_size)
      wake_.notify_one();
  }

  [[nodiscard]] std::size_t dropped() const { return dropped_; }

private:
  void run() {
    // A sender that writes to a closed connection gets an error, and does not end the process.
    sigset_t broken_pipe;
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &broken_pipe, nullptr);
    std::size_t reported = 0;
    for (bool is_last = false; !is_last;) {
      std::unique_lock lock{mutex_};
      wake_.wait_for(lock, max_delay, [&] { return is_stopping_ || queue_.size() >= batch_size; });
      is_last = is_stopping_;
      const auto spans = std::exchange(queue_, {});
      lock.unlock();
      const auto error = send_all(spans);
      if (const std::size_t count = dropped_; count != std::exchange(reported, count))
        std::cerr << "otlp: " + std::to_string(count) + " spans dropped so far: "
                       + (error.empty() ? "the queue was full" : error) + '\n';
    }
  }

  /// Returns the sender's error, if any. It gives up then, so that an exit waits for one timeout.
  std::string send_all(std::span<const paxtor::trace_span> spans) {
    try {
      while (!spans.empty()) {
        const auto count = std::min(spans.size(), batch_size);
        send_(encode_request(service_, spans.first(count)));
        spans = spans.subspan(count);
      }
      return {};
    } catch (const std::exception& error) {
      dropped_ += spans.size();
      return error.what();
    }
  }

  std::string service_;
  sender send_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<paxtor::trace_span> queue_;
  bool is_stopping_ = false;
  std::atomic<std::size_t> dropped_ = 0;
  /// It is the last member, because it uses the others from its start.
  std::thread thread_;
};

} // namespace otlp
