// Server-sent events over fetch. Unlike EventSource this can stop while nobody looks and go on behind
// the last event seen, and tells the status of a refusal.

import {pause} from './api.js';

/// Takes the text of a stream in pieces, however it was cut, and gives {id, event, data} for each event.
export class EventParser {
  #rest = '';
  #event = {};
  #id = '';
  /// The id of the last complete block, also of one without an event.
  lastId = '';

  push(text) {
    const found = [];
    const lines = (this.#rest + text).split(/\r\n|\n|\r(?!$)/);
    this.#rest = lines.pop();
    for (const line of lines) {
      if (line === '') {
        if (this.#event.data !== undefined) {
          found.push({id: this.#id, event: 'message', ...this.#event});
        }
        this.#event = {};
        this.lastId = this.#id;
        continue;
      }
      const [, field, value] = /^([^:]*):? ?([^]*)$/.exec(line);
      if (field === 'data') {
        this.#event.data = this.#event.data === undefined ? value : `${this.#event.data}\n${value}`;
      } else if (field === 'event') {
        this.#event.event = value;
      } else if (field === 'id') {
        this.#id = value;
      }
    }
    return found;
  }
}

/// The node writes something every 15 s, so a connection without a byte for so long is dead.
const deadAfter = 40000; // ms

/// More than so many events a second are no use to a reader, and cost the node.
const mostPerSecond = 200;
const restAfterFlood = 5000; // ms

function inTime(promise, limit) {
  let timer = 0;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error('the node is silent')), limit);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

/// Follows the events of `path` while the page is seen. `on.events(list)`: some that came together;
/// `on.state(state, detail)`: "open", "broken" (then it tries again), "resting" after a flood.
/// `after`: the id of the last event seen. `lock`: of all windows, only one at a time has a stream
/// with this name, because they share six connections. Returns a function that ends the stream.
export function follow(path, on, {after = '', lock = null} = {}) {
  const ended = new AbortController();
  let last = after;
  let errors = 0;
  let timer = 0;
  let current = null;

  const read = async stop => {
    const headers = {Accept: 'text/event-stream', ...(last && {'Last-Event-ID': last})};
    const answer = await fetch(path, {headers, signal: stop.signal, cache: 'no-store'});
    if (!answer.ok) throw new Error(`status ${answer.status}`);
    errors = 0;
    on.state('open');
    const parser = new EventParser();
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let since = performance.now();
    let seen = 0;
    for (;;) {
      const {value, done} = await inTime(reader.read(), deadAfter);
      stop.signal.throwIfAborted();
      if (done) return 'ended';
      const events = parser.push(value);
      last = parser.lastId || last;
      if (events.length > 0) on.events(events);
      if (performance.now() - since > 1000) {
        since = performance.now();
        seen = 0;
      }
      seen += events.length;
      if (seen > mostPerSecond) {
        last = ''; // What happens meanwhile is not asked for.
        return 'flood';
      }
    }
  };

  // Browsers have locks only on loopback and with HTTPS.
  const readInTurn = stop =>
    lock && navigator.locks
      ? navigator.locks.request(lock, {signal: stop.signal}, () => read(stop))
      : read(stop);

  const run = async () => {
    clearTimeout(timer);
    if (current || document.hidden || ended.signal.aborted) return;
    const stop = new AbortController();
    current = stop;
    let wait = 0;
    try {
      const how = await readInTurn(stop);
      wait = how === 'flood' ? restAfterFlood : pause(1000, ++errors);
      on.state(how === 'flood' ? 'resting' : 'broken', 'the node ended the connection');
    } catch (error) {
      if (stop.signal.aborted) return;
      wait = pause(1000, ++errors);
      on.state('broken', error.message);
    } finally {
      stop.abort();
      if (current === stop) current = null;
    }
    timer = setTimeout(run, wait);
  };

  const close = () => {
    current?.abort();
    current = null;
  };

  document.addEventListener('visibilitychange', () => (document.hidden ? close() : run()), {
    signal: ended.signal,
  });
  run();
  return () => {
    ended.abort();
    close();
  };
}
