/// \file
/// A live seat map for the shop of ticket_shop.hpp. It follows the saved state of an event, so it
/// needs none of the shop's code, and starts no singleton. With PAXTOR_VOTERS set:
///   seat_map --http-port=8080
/// Then open http://127.0.0.1:8080/?event=concert, and run ticket_shop.
///
/// A node's own HTTP port would show buyers every value, with orders and cards. This server tells
/// them only which seats are held or sold.

#include <atomic>
#include <cstdint>
#include <iostream>
#include <string>

#include <caf/all.hpp>
#include <httplib.h>
#include <nlohmann/json.hpp>
#include <paxtor/paxtor.hpp>

#include "seat_map_page.hpp"

namespace {

using nlohmann::json;
using paxtor::change_kind;

/// Each viewer has a thread and a feed. A server for crowds would share one feed for each event.
constexpr int max_viewers = 100;

bool drops_all_seats(const paxtor::state_change& change) {
  return change.kind == change_kind::reset || change.kind == change_kind::erase
         || change.replaces_rows
         || (change.kind == change_kind::clear && (change.map.empty() || change.map == "seats"));
}

/// The part of a page that buyers may see: {"clear":false,"seats":{"7":"sold"},"current":true}.
json for_buyers(const paxtor::change_list& page) {
  bool clear = false;
  auto seats = json::object();
  for (const auto& change : page.changes) {
    if (drops_all_seats(change)) {
      clear = true;
      seats.clear();
    } else if (change.map == "seats" && change.kind == change_kind::row) {
      const auto seat = json::parse(change.value);
      seats[change.row] = seat.contains("sold") && seat["sold"] == true ? "sold" : "held";
    } else if (change.map == "seats" && change.kind == change_kind::erase_row) {
      seats[change.row] = "free";
    }
  }
  return {{"clear", clear}, {"seats", seats}, {"current", page.current}};
}

/// Sends server-sent events until the viewer has gone. An idle feed's empty pages find that out.
void stream_seats(caf::actor_system& sys, const paxtor::key& event, httplib::DataSink& viewer) {
  caf::scoped_actor self{sys};
  // The type keeps a viewer from following an order.
  paxtor::cluster::of(sys).follow(self, {.type = "event", .key = event});
  bool open = true;
  self->receive_while(open)([&](const paxtor::change_list& page) {
    const auto text = "data: " + for_buyers(page).dump() + "\n\n";
    open = viewer.write(text.data(), text.size()) && !page.ended;
    if (page.ended)
      std::cerr << page.problem << '\n';
  });
}

struct config : caf::actor_system_config {
  std::uint16_t http_port = 8080;

  config() {
    opt_group{custom_options_, "global"}.add(http_port, "http-port", "the port on 127.0.0.1");
    paxtor::load(*this);
  }
};

void refuse(httplib::Response& response, int status, const std::string& reason) {
  response.status = status;
  response.set_content(reason + "\n", "text/plain");
}

int serve(caf::actor_system& sys, const config& cfg) {
  const auto cluster = paxtor::join(sys, cfg);
  if (!cluster) {
    std::cerr << paxtor::describe(cluster.error()) << '\n';
    return 1;
  }
  std::atomic<int> viewers = 0;
  httplib::Server server;
  // Some threads are left for the page and for refusals. The server deletes the pool.
  server.new_task_queue = [] { return new httplib::ThreadPool{max_viewers + 8}; };
  server.Get("/", [](const httplib::Request&, httplib::Response& response) {
    response.set_content(shop::seat_map_page, "text/html; charset=utf-8");
  });
  server.Get("/seats", [&](const httplib::Request& request, httplib::Response& response) {
    const paxtor::key event{request.get_param_value("event")};
    if (!request.has_param("event") || !event.ok())
      return refuse(response, 400, "name an event: /seats?event=concert");
    if (++viewers > max_viewers) {
      --viewers;
      return refuse(response, 503, "too many viewers: try again later");
    }
    const auto stream = [&sys, event](std::size_t, httplib::DataSink& viewer) {
      stream_seats(sys, event, viewer);
      return false; // Closes the connection. A browser that is still there opens a new one.
    };
    response.set_chunked_content_provider("text/event-stream", stream, [&](bool) { --viewers; });
  });
  if (!server.bind_to_port("127.0.0.1", cfg.http_port)) {
    std::cerr << "cannot listen on port " << cfg.http_port << ": choose another --http-port\n";
    return 1;
  }
  std::cout << "serving http://127.0.0.1:" << cfg.http_port << '\n' << std::flush;
  return server.listen_after_bind() ? 0 : 1;
}

} // namespace

int main(int argc, char** argv) {
  // With CAF 0.17, exec_main ignores what its function returns.
  static int result = 0;
  const auto status = caf::exec_main(
    [](caf::actor_system& sys, const config& cfg) { result = serve(sys, cfg); }, argc, argv);
  return status != 0 ? status : result;
}
