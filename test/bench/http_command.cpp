/// `paxtor bench http`: calls over HTTP, and the memory that their connections take.

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <csignal>
#include <iostream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <CLI/CLI.hpp>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/common/limits.hpp"
#include "actors/guardian/guardian_program.hpp"
#include "actors/http/server/capacity.hpp"
#include "net/transport/channel.hpp"
#include "test/bench/account.hpp"
#include "test/bench/bench.hpp"
#include "test/bench/commands.hpp"
#include "test/bench/place.hpp"
#include "test/support/processes/launcher.hpp"
#include "test/support/processes/ports.hpp"
#include "tools/cli/exit_status.hpp"

namespace paxtor::tools {

namespace {

constexpr std::chrono::seconds http_bench_patience{60};
constexpr std::size_t http_bench_accounts = 256;

struct http_bench_args {
  bench_store store;
  double seconds = 2;
  std::vector<std::size_t> connections{1000, 10'000};
  /// 0: it measures rates and memory.
  std::size_t overload_clients = 0;
  bool tls = false;
  bool json = false;
};

/// Three voters and two hosts. The first voter takes the calls.
class http_bench_cluster {
public:
  explicit http_bench_cluster(const http_bench_args& args)
      : folder_(args.store.dir, "paxtor-http"), tls_(args.tls) {
    if (tls_)
      make_certificates();
    start("a", "node", args,
          {"--first-start", "--http-calls", "--http", "127.0.0.1:" + std::to_string(port)});
    for (const auto* name : {"b", "c"})
      start(name, "node", args, {"--first-start"});
    for (const auto* name : {"x", "y"})
      start(name, "host", args, {});
    for (const auto& [name, node] : nodes_)
      await_ready(*node, name, http_bench_patience);
  }

  [[nodiscard]] double gateway_bytes() const {
    return static_cast<double>(resident_bytes(nodes_.at("a")->pid()));
  }
  void signal_hosts(int number) const {
    for (const auto* name : {"x", "y"})
      nodes_.at(name)->signal(number);
  }

  const std::uint16_t port = free_ports(1).front();
  /// Null without TLS.
  net::tls_context client_context;

private:
  [[nodiscard]] net::tls_files files_of(const std::string& name) const {
    const auto folder = folder_.path() + "/certs/" + name;
    return {folder + "/node.pem", folder + "/node.key", folder + "/ca.pem"};
  }

  void make_certificates() {
    const auto certs = [this](const char* command, const char* option, const std::string& value) {
      process run{{paxtor_, "certs", command, option, value, "--dir", folder_.path() + "/certs"}};
      if (run.wait(http_bench_patience) != 0)
        throw std::runtime_error{"'paxtor certs' has failed"};
    };
    certs("authority", "--voters", voters_);
    certs("issue", "host", "x");
    certs("issue", "host", "y");
    certs("issue", "client", "web");
    std::string why;
    client_context = net::make_tls_context(files_of("web"), why);
    if (!client_context)
      throw std::runtime_error{why};
  }

  void start(const std::string& name, const std::string& command, const http_bench_args& args,
             std::vector<std::string> flags) {
    // The hosts must keep their leases while they are frozen.
    flags.insert(flags.end(), {"--ttl", "60s", "--guardian", "off", "--log-level", "error"});
    if (const auto files = files_of(name); tls_)
      flags.insert(flags.end(), {"--tls-certificate", files.certificate, "--tls-key", files.key,
                                 "--tls-ca", files.ca});
    // `paxtor-bench node` would host accounts too.
    const bool votes = command == "node";
    const auto data = votes && !args.store.under().empty() ? folder_.path() + "/" + name : "";
    process_options options;
    options.pipe_stdin = true;
    nodes_[name] =
      launch({votes ? paxtor_ : own_program(), command, name, voters_, data, flags}, options);
  }

  const temporary_dir folder_;
  const bool tls_;
  const std::string paxtor_ = actors::find_program("paxtor");
  const std::string voters_ = address_book{}.voters({"a", "b", "c"});
  std::map<std::string, std::unique_ptr<process>> nodes_;
};

/// One connection, which calls one account. It blocks, and throws std::runtime_error.
class http_bench_client {
public:
  http_bench_client(const http_bench_cluster& cluster, std::size_t number)
      : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)),
        path_(std::string{"POST /api/v1/call/"} + bench_account_type + "/k"
              + std::to_string(number % http_bench_accounts)) {
    const sockaddr_in node{AF_INET, htons(cluster.port), {htonl(INADDR_LOOPBACK)}, {}};
    if (::connect(fd(), reinterpret_cast<const sockaddr*>(&node), sizeof(node)) != 0)
      throw std::runtime_error{"cannot connect: " + net::errno_text(errno)};
    net::prepare(fd());
    const timeval patience{http_bench_patience.count(), 0};
    ::setsockopt(fd(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    if (!cluster.client_context)
      return;
    socket_.tls = net::make_tls_session(cluster.client_context.get(), fd(), false);
    if (std::string why; net::tls_handshake(socket_.tls.get(), why) != net::tls_step::done)
      throw std::runtime_error{"the TLS handshake has failed: " + why};
  }

  [[nodiscard]] int fd() const { return socket_.fd(); }

  void send(bool saves) {
    post(saves ? "credit?timeout=60s" : "income?timeout=60s",
         saves ? "Idempotency-Key: " + std::to_string(++saves_) + "\r\n" : "");
  }

  void post(const std::string& call, const std::string& headers = {}) {
    const auto request = path_ + "/" + call
                         + " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                         + headers + "\r\n";
    sent_ = clock::now();
    std::size_t moved = 0;
    if (socket_.transmit(request.data(), request.size(), moved) != net::tls_io::moved)
      throw std::runtime_error{"the node has closed a connection"};
  }

  [[nodiscard]] std::string receive_answer() {
    std::string answer;
    std::size_t moved = 0;
    for (char bytes[1024]; !answer.ends_with("}\n"); answer.append(bytes, moved))
      if (socket_.receive(bytes, sizeof(bytes), moved) != net::tls_io::moved)
        throw std::runtime_error{"a call has got no answer"};
    return answer;
  }

  /// Returns the microseconds since `send`. REQUIRES: no other client has saved this account.
  double receive() {
    const auto answer = receive_answer();
    if (!answer.ends_with("\"reply\":" + std::to_string(saves_) + "}\n"))
      throw std::runtime_error{"a call has a wrong answer: " + answer.substr(answer.find('{'))};
    return micros(clock::now() - sent_);
  }

private:
  net::channel socket_;
  std::string path_;
  std::uint64_t saves_ = 0;
  clock::time_point sent_;
};

using http_bench_clients = std::vector<http_bench_client>;

/// Each new connection makes one read.
void connect_up_to(http_bench_clients& clients, const http_bench_cluster& cluster,
                   std::size_t count) {
  while (clients.size() < count) {
    clients.emplace_back(cluster, clients.size()).send(false);
    clients.back().receive();
  }
}

nlohmann::json measure_http_memory(const http_bench_cluster& cluster, http_bench_clients& clients,
                                   double bytes_before) {
  nlohmann::json row{{"connections", clients.size()},
                     {"idle_bytes", cluster.gateway_bytes() - bytes_before}};
  cluster.signal_hosts(SIGSTOP);
  for (std::size_t i = 0; i < clients.size() / 2; ++i)
    clients[i].send(false);
  std::this_thread::sleep_for(std::chrono::seconds{1});
  row["half_waiting_bytes"] = cluster.gateway_bytes() - bytes_before;
  cluster.signal_hosts(SIGCONT);
  for (std::size_t i = 0; i < clients.size() / 2; ++i)
    clients[i].receive();
  return row;
}

/// Each of the first `count` clients calls again when it has its answer.
nlohmann::json measure_http_rate(http_bench_clients& clients, std::size_t count, bool saves,
                                 double seconds) {
  const std::chrono::duration<double> time{seconds};
  const auto warm = clock::now() + time / 5;
  std::vector<pollfd> sockets;
  for (std::size_t i = 0; i < count; ++i) {
    sockets.push_back({clients[i].fd(), POLLIN, 0});
    clients[i].send(saves);
  }
  samples times;
  for (auto busy = count; busy > 0;) {
    if (::poll(sockets.data(), count, milliseconds{http_bench_patience}.count()) == 0)
      throw std::runtime_error{"a call has got no answer"};
    for (std::size_t i = 0; i < count; ++i) {
      if (sockets[i].revents == 0)
        continue;
      const auto took = clients[i].receive();
      const auto now = clock::now();
      if (now >= warm)
        times.add(took);
      if (now < warm + time) {
        clients[i].send(saves);
      } else {
        sockets[i].fd = -1;
        --busy;
      }
    }
  }
  auto row = times.summary();
  const std::chrono::duration<double> measured = clock::now() - warm;
  row.update({{"call", saves ? "save" : "read"},
              {"clients", count},
              {"per_s", static_cast<double>(times.count()) / measured.count()}});
  return row;
}

/// All clients read one slow account, without an idempotency key. Each calls again when it has any
/// answer. The time counts from the first call, and so includes the time to notice the overload.
nlohmann::json measure_http_overload(const http_bench_cluster& cluster, std::size_t count,
                                     double seconds) {
  const std::string read = "statement?timeout=2s";
  http_bench_clients clients;
  std::vector<pollfd> sockets;
  while (clients.size() < count)
    sockets.push_back({clients.emplace_back(cluster, 0).fd(), POLLIN, 0});
  clients.front().send(false);
  clients.front().receive();
  const auto end = clock::now() + std::chrono::duration<double>{seconds};
  for (auto& client : clients)
    client.post(read);
  std::map<int, std::int64_t> by_status;
  while (clock::now() < end) {
    ::poll(sockets.data(), count, statement_time.count());
    for (std::size_t i = 0; i < count && clock::now() < end; ++i) {
      if (sockets[i].revents == 0)
        continue;
      const auto answer = clients[i].receive_answer();
      const int status = std::stoi(answer.substr(answer.find(' ')));
      if (status != 200 && status != 503 && status != 504)
        throw std::runtime_error{"a call has a wrong answer: " + answer.substr(answer.find('{'))};
      ++by_status[status];
      clients[i].post(read);
    }
  }
  const double capacity = seconds / std::chrono::duration<double>{statement_time}.count();
  return {{"clients", count},
          {"seconds", seconds},
          {"answered", by_status[200]},
          {"share_of_capacity", static_cast<double>(by_status[200]) / capacity},
          {"refused", by_status[503]},
          {"timed_out", by_status[504]}};
}

void print_http_overload(const nlohmann::json& row) {
  table out{{">CLIENTS", ">ANSWERED", ">OF CAPACITY", ">REFUSED", ">TIMED OUT"}};
  out.add({row["clients"].dump(), row["answered"].dump(),
           std::to_string(std::llround(100 * row["share_of_capacity"].get<double>())) + " %",
           row["refused"].dump(), row["timed_out"].dump()});
  out.print(std::cout);
}

void print_http_bench(const nlohmann::json& result) {
  const auto rounded = [](double number) { return std::to_string(std::llround(number)); };
  std::cout << result["where"].get<std::string>()
            << "\nstore: " << result["store"].get<std::string>() << "; " << this_machine() << '\n';
  if (result.contains("overload"))
    return print_http_overload(result["overload"]);
  table rates{{"CALL", ">CLIENTS", ">CALLS/S", ">P50", ">P99"}};
  for (const auto& row : result["rates"])
    rates.add({row["call"].get<std::string>(), row["clients"].dump(), rounded(row["per_s"]),
               show_micros(row["p50_us"]), show_micros(row["p99_us"])});
  rates.print(std::cout);
  std::cout << "\ngrowth of the node's resident memory, in KiB\n";
  table memory{{">CONNECTIONS", ">ALL IDLE", ">HALF WAIT FOR A CALL"}};
  for (const auto& row : result["memory"])
    memory.add({row["connections"].dump(), rounded(row["idle_bytes"].get<double>() / 1024),
                rounded(row["half_waiting_bytes"].get<double>() / 1024)});
  memory.print(std::cout);
}

void add_http_rates_and_memory(const http_bench_cluster& cluster, const http_bench_args& args,
                               nlohmann::json& result) {
  // The accounts start before the memory is read, and the load comes last: it would leave room.
  for (std::size_t account = 0; account < http_bench_accounts; ++account) {
    http_bench_client first{cluster, account};
    first.send(false);
    first.receive();
  }
  const auto bytes_before = cluster.gateway_bytes();
  http_bench_clients clients;
  for (const auto count : args.connections) {
    if (isatty(STDERR_FILENO) != 0)
      complain("opening " + std::to_string(count) + " connections", 0);
    connect_up_to(clients, cluster, count);
    result["memory"].push_back(measure_http_memory(cluster, clients, bytes_before));
  }
  clients.erase(clients.begin() + http_bench_accounts, clients.end());
  for (const auto& [saves, count] : {std::pair{true, 1U}, {true, 32U}, {true, 256U}, {false, 32U}})
    result["rates"].push_back(measure_http_rate(clients, count, saves, args.seconds));
}

int run_http_bench(http_bench_args args) {
  std::ranges::sort(args.connections);
  actors::raise_descriptors();
  const auto most = http::capacity::for_descriptors(actors::descriptors_beside_links()).max_kept();
  if ((args.overload_clients > 0 ? args.overload_clients : args.connections.back()) > most)
    return complain("a node can keep only " + std::to_string(most)
                      + " connections here: lower --connections, or raise 'ulimit -Hn' to 20000",
                    exit_usage);
  if (actors::find_program("paxtor").empty())
    return complain("the program paxtor is neither beside this one nor on PATH", exit_not_found);
  const clean_end clean;
  const http_bench_cluster cluster{args};
  net::block_sigpipe();
  nlohmann::json result{
    {"where", std::string{"3 voters, 2 hosts and this client, all on this machine, "}
                + (args.tls ? "with TLS" : "without TLS")},
    {"machine", this_machine()},
    {"store", args.store.describe()},
    {"tls", args.tls}};
  if (args.overload_clients > 0)
    result["overload"] = measure_http_overload(cluster, args.overload_clients, args.seconds);
  else
    add_http_rates_and_memory(cluster, args, result);
  if (args.json)
    std::cout << result.dump() << '\n';
  else
    print_http_bench(result);
  std::cout.flush();
  return exit_ok;
}

} // namespace

void add_bench_http(CLI::App& app, command_line& line) {
  auto args = std::make_shared<http_bench_args>();
  auto* sub = app.add_subcommand("http", "Call durable singletons over HTTP");
  sub->add_option("--seconds", args->seconds, "duration of each row")
    ->check(CLI::Range(0.1, 600.0))
    ->capture_default_str();
  sub->add_option("--connections", args->connections, "measure the memory at so many connections")
    ->delimiter(',')
    ->check(CLI::Range(http_bench_accounts, http::max_kept_connections))
    ->type_name("N,...")
    ->capture_default_str();
  sub
    ->add_option("--overload", args->overload_clients,
                 "in place of all else, let so many clients read one slow key")
    ->check(CLI::Range(1, 3000))
    ->type_name("CLIENTS");
  sub->add_flag("--tls", args->tls, "use TLS, for the calls and between the nodes");
  args->store.add_to(*sub);
  sub->add_flag("--json", args->json, "print JSON");
  sub->footer(R"(Each client keeps one connection to a voter, and calls an account of its own.
With --overload, all read the same one. Its handler sleeps 100 ms, and their timeout is 2 s.

Examples:
  paxtor bench http --store sqlite --tls
  paxtor bench http --overload 40 --seconds 20)");
  sub->callback([args, &line] { line.chosen = [args] { return run_http_bench(*args); }; });
}

} // namespace paxtor::tools
