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
export function follow(path, on) {
  let last = '';
  let errors = 0;
  let timer = 0;
  let current = null;

  const read = async stop => {
    const headers = last ? {'Last-Event-ID': last} : {};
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

  const run = async () => {
    clearTimeout(timer);
    if (current || document.hidden) return;
    const stop = new AbortController();
    current = stop;
    let wait = 0;
    try {
      const how = await read(stop);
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

  document.addEventListener('visibilitychange', () => {
    if (!document.hidden) {
      run();
    } else if (current) {
      const stop = current;
      current = null;
      stop.abort();
    }
  });
  run();
}
