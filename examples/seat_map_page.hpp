#pragma once

/// \file
/// The page that seat_map.cpp serves. It shows the seats 0 to 99, and any other that is taken.

namespace shop {

inline constexpr const char* seat_map_page = R"html(<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<title>Seat map</title>
<style>
  body { max-width: 40rem; margin: auto; padding: 1rem; font-family: system-ui, sans-serif; }
  h1 { overflow-wrap: anywhere; }
  ul { display: grid; grid-template-columns: repeat(auto-fill, minmax(3.5rem, 1fr)); gap: 4px;
       padding: 0; list-style: none; }
  li { padding: 4px; border-radius: 4px; background: #d7f2e3; text-align: center;
       white-space: pre; overflow: hidden; }
  .held { background: #ffd98a; }
  .sold { background: #444; color: white; }
</style>
<main>
  <h1></h1>
  <p role="status">Connecting …</p>
  <ul></ul>
</main>
<script type="module">
  const [title, status, list] = document.querySelector('main').children;
  const event = new URLSearchParams(location.search).get('event') || 'concert';
  title.textContent = event; // Never innerHTML: anyone can make a link with any name.

  const emptyHall = () => new Map(Array.from({length: 100}, (_, seat) => [seat, 'free']));
  let seats = emptyHall();

  function draw() {
    list.replaceChildren();
    for (const [seat, state] of [...seats].sort(([a], [b]) => a - b)) {
      const item = list.appendChild(document.createElement('li'));
      item.className = state;
      item.textContent = `${seat}\n${state}`;
    }
  }

  function connect() {
    const source = new EventSource(`seats?${new URLSearchParams({event})}`);
    source.onmessage = ({data}) => {
      const page = JSON.parse(data);
      if (page.clear) seats = emptyHall();
      for (const [seat, state] of Object.entries(page.seats)) seats.set(Number(seat), state);
      // Half a copy would show sold seats as free.
      if (page.current) draw();
      status.textContent = page.current ? 'Live' : 'Not up to date: waiting for the shop …';
    };
    // A browser gives up at an error status, such as a proxy's 502 while the server restarts.
    source.onerror = () => {
      source.close();
      status.textContent = 'Not up to date: connecting …';
      setTimeout(connect, 2000);
    };
  }
  connect();
</script>
</html>
)html";

} // namespace shop
