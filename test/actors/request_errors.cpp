#include "test/actors/request_errors.hpp"

#include <chrono>
#include <cstddef>
#include <deque>
#include <mutex>
#include <ostream>
#include <string>
#include <utility>

#include <doctest/doctest.h>
#include <paxtor/error.hpp>

namespace test {

namespace {

class error_listener final : public doctest::IReporter {
public:
  explicit error_listener(const doctest::ContextOptions& options) : out_(options.cout) {}

  static void note(std::string text) {
    constexpr std::size_t max_errors = 5;
    const std::lock_guard guard{mutex_};
    errors_.emplace_back(clock::now(), std::move(text));
    if (errors_.size() > max_errors)
      errors_.pop_front();
  }

  void log_assert(const doctest::AssertData& assertion) override {
    if (assertion.m_failed)
      print();
  }

  void log_message(const doctest::MessageData& message) override {
    if (message.m_severity != doctest::assertType::is_warn)
      print();
  }

  void test_case_exception(const doctest::TestCaseException& exception) override {
    if (!exception.is_crash)
      print();
  }

  void test_case_end(const doctest::CurrentTestCaseStats&) override {
    const std::lock_guard guard{mutex_};
    errors_.clear();
  }

  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_run_end(const doctest::TestRunStats&) override {}
  void test_case_start(const doctest::TestCaseData&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}

private:
  using clock = std::chrono::steady_clock;

  void print() {
    const std::lock_guard guard{mutex_};
    for (const auto& [time, text] : std::exchange(errors_, {}))
      *out_ << "A request failed " << (clock::now() - time) / std::chrono::milliseconds{1}
            << " ms before the next failure: " << text << '\n';
  }

  static inline std::mutex mutex_;
  static inline std::deque<std::pair<clock::time_point, std::string>> errors_;
  std::ostream* out_;
};

REGISTER_LISTENER("request errors", 1, error_listener);

} // namespace

void note_error(const caf::error& error) {
  error_listener::note(paxtor::describe(error));
}

} // namespace test
