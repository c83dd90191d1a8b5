// When to read a shown value again. The feed of changes tells of a save at once. Where the feed is
// not used, the key's sheet tells of it, with the version that it asks for every few seconds.

import {follow} from './stream.js';
import {parseJson} from './words.js';

const leastRest = 500; // ms after a read
const restPerReadTime = 10;

/// The feed has only singletons, and begins with a copy, which is too much for a large state.
const usesFeed = (kind, state) => kind === 'singleton' && !state.partial;

/// Calls `read` now, and again after changes, until `stop`. `read` gives what /api/v1/state has
/// answered, or null after an error. `path`: the key, percent-encoded.
export class LiveValue {
  #path;
  #kind;
  #read;
  #version = null; // of the last read, as text
  #cursor = '';
  #closeStream = null;
  #busy = false;
  #stopped = false;

  constructor(path, kind, read) {
    this.#path = path;
    this.#kind = kind;
    this.#read = read;
    this.#refresh();
  }

  /// The saved state had this version a moment ago.
  saw(version) {
    if (String(version) !== this.#version) this.#refresh();
  }

  stop() {
    this.#stopped = true;
    this.#closeStream?.();
  }

  /// The stream is closed during the read and the rest, so a busy key floods nobody.
  async #refresh() {
    if (this.#busy || this.#stopped) return;
    this.#busy = true;
    this.#closeStream?.();
    const start = performance.now();
    const state = await this.#read();
    this.#version = state && String(state.version);
    await new Promise(done => {
      setTimeout(done, Math.max(leastRest, restPerReadTime * (performance.now() - start)));
    });
    this.#busy = false;
    if (this.#stopped || !state || !usesFeed(this.#kind, state)) return;
    this.#closeStream = follow(
      `api/v1/changes?key=${this.#path}`,
      {events: events => this.#onEvents(events), state() {}},
      {after: this.#cursor, lock: 'value'},
    );
  }

  #onEvents(events) {
    for (const {event, id, data} of events) {
      if (event !== 'message') continue;
      this.#cursor = id;
      // A reset and an erasure have no version. The sheet drops the view of an erased state.
      const change = parseJson(data).changes.findLast(one => 'version' in one);
      if (change) this.saw(change.version);
    }
  }
}
