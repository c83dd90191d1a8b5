// Saved state: how much of the quota it takes, and the largest keys. The cluster has no index of
// sizes, so the page reads the first keys by itself, and all of them when the reader asks for it.

import {get} from './api.js';
import {el, fill, find, keyLink, moment, now, occupy, table} from './dom.js';
import {lastCounts, onCounts} from './nodes.js';
import {byteSize, count, firstAlarm, isOverdue, jsonText, plural, searchAddress} from './words.js';

const shown = 6;
const readUnasked = 20000; // keys
const restPerKey = 3; // ms until the page reads them again

/// Finds the largest keys, one request at a time. `ask(options)` answers as /api/v1/largest.
export class SizeScan {
  #ask;
  #kinds = ['singleton', 'lock'];
  #after = null;
  largest = [];
  read = 0;

  constructor(ask) {
    this.#ask = ask;
  }

  get done() {
    return this.#kinds.length === 0;
  }

  add(states) {
    const all = [...this.largest, ...states].map(one => [`${one.kind}/${jsonText(one.key)}`, one]);
    this.largest = [...new Map(all).values()].sort((a, b) => b.bytes - a.bytes).slice(0, shown);
  }

  async step() {
    const page = await this.#ask({kind: this.#kinds[0], after: this.#after, limit: shown});
    this.add(page.states);
    this.read += page.read;
    this.#after = page.next;
    if (!page.next) this.#kinds.shift();
  }
}

const newScan = () => new SizeScan(options => get('largest', options));

let scan = null;
let scannedIndex = null; // of the log
let nextScanAt = 0;
/// The reader's own scan: {running, busy, problem, endedAt}. Its result stays until the next one.
let full = null;

/// The largest saved state that the page has seen, if any.
export const largestState = () => scan?.largest[0];

async function readAll() {
  if (scan.done) scan = newScan();
  full ??= {};
  Object.assign(full, {running: true, problem: null});
  show();
  if (full.busy) return;
  full.busy = true;
  try {
    while (full.running && !scan.done) {
      const start = performance.now();
      await scan.step();
      show();
      // The leader has other work to do.
      await new Promise(done => {
        setTimeout(done, 2 * (performance.now() - start));
      });
    }
  } catch (error) {
    full.problem = error.message;
  }
  Object.assign(full, {running: false, busy: false, endedAt: new Date(now()).toISOString()});
  show();
}

function toggleReading() {
  if (full?.running) full.running = false;
  else readAll();
}

function progress(states) {
  const button = text =>
    el('button', {type: 'button', 'data-focus': 'read-all', onclick: toggleReading}, text);
  const soFar = `These are the largest of the first ${count(scan.read)} keys. `;
  if (full?.running) return [soFar, button('Stop')];
  if (!scan.done) {
    const problem = full?.problem && el('span', {class: 'bad-text'}, `It failed: ${full.problem} `);
    return [soFar, problem, button(`Read all ${count(states)}`)];
  }
  return full && ['All keys were read at ', moment(full.endedAt), '. ', button('Read again')];
}

function row(state) {
  const alarm = firstAlarm(state);
  const tag = (kind, text) => [' ', el('span', {class: `tag ${kind}`}, text)];
  return [
    [
      keyLink(state.key, `state/${state.kind}/${jsonText(state.key)}`),
      state.near_limit && tag('warn', 'near its limit'),
      !state.stopped && isOverdue(alarm, now()) && tag('warn', 'alarm overdue'),
    ],
    state.kind === 'lock' ? el('span', {class: 'tag'}, 'lock') : el('bdi', null, state.type),
    byteSize(state.bytes),
  ];
}

function show() {
  const counts = lastCounts();
  occupy('states', counts.states > 0);
  if (counts.states === 0) {
    fill(find('#states-body'), el('p', {class: 'empty'}, 'No state is saved.'));
    return;
  }
  const hint = progress(counts.states);
  fill(
    find('#states-body'),
    table(
      [{name: 'Key'}, {name: 'Type', class: 'name-column'}, {name: 'Size', class: 'number'}],
      scan.largest.map(row),
    ),
    hint && el('p', {class: 'hint'}, hint),
    el(
      'p',
      {class: 'hint'},
      el('a', {href: searchAddress(''), 'data-focus': 'all-keys'}, plural(counts.states, 'key')),
      ` ${counts.states === 1 ? 'takes' : 'take'} ${byteSize(counts.state_bytes)} of ` +
        `${byteSize(counts.state_quota)}. ${plural(counts.alarms, 'alarm is', 'alarms are')} set.`,
    ),
  );
}

export async function refreshStates() {
  const counts = lastCounts();
  if (!counts) return;
  if (!full && counts.last_index !== scannedIndex && Date.now() >= nextScanAt) {
    const next = newScan();
    while (counts.states > 0 && !next.done && next.read < readUnasked) await next.step();
    // These have an index, so they are found among any number of keys.
    if (!next.done && counts.states_near_limit > 0)
      next.add((await get('states', {warnings: true})).states);
    if (!full) scan = next;
    scannedIndex = counts.last_index;
    nextScanAt = Date.now() + restPerKey * next.read;
  }
  show();
}

onCounts(() => scan && show());
