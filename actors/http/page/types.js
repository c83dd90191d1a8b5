// The singleton types over all hosts, and the busiest keys. A node keeps no history of its numbers,
// so the curves begin when the page is opened.

import {get} from './api.js';
import {el, fill, find, keyLink, meter, occupy, table, typeLink} from './dom.js';
import {showHosts} from './hosts.js';
import {showActivity} from './nodes.js';
import {slowTable} from './slow.js';
import {count, duration, jsonText, measure, percent, plural} from './words.js';

const kept = 10 * 60 * 1000; // ms
const busiestShown = 6;
const slowShown = 6;

const orders = {
  'By name': () => 0,
  Busiest: type => type.requests_per_second,
  Slowest: type => type.reply_ms?.p99 ?? -1,
  'Most errors': type => type.errors_per_second ?? -1,
};
let order = 'By name';
let latest = null;
const samples = []; // {at, types: by name}
let listener = () => {};

/// The type with the highest p99 until the reply. Null unless two types have one.
export function slowest(types) {
  const measured = types.filter(type => type.reply_ms);
  if (measured.length < 2) return null;
  return measured.reduce((worst, type) => (type.reply_ms.p99 > worst.reply_ms.p99 ? type : worst));
}

const failingShare = 0.1; // of a type's requests
const leastErrors = 3; // in the window: one error of a quiet type is no headline

/// The types that fail a large share of their requests, the worst first: [{type, text}].
export function failingTypes({types, window_seconds: seconds}) {
  return types
    .map(({type, errors_per_second: errors, requests_per_second: requests}) => ({
      type,
      errors,
      requests,
      share: Math.min(1, errors / requests),
    }))
    .filter(({errors, share}) => Math.round(errors * seconds) >= leastErrors && share >= failingShare)
    .sort((a, b) => b.share - a.share)
    .map(({type, errors, requests}) => ({
      type,
      // Alarms and jobs fail without a request.
      text:
        errors > requests
          ? `has ${measure(errors)} errors/s`
          : `fails ${percent(errors, requests)} of its requests`,
    }));
}

/// The keys that make no progress, causes before their victims:
/// [{key, node, seconds, in_handler, in_child}].
export const stalledKeys = ({types}) =>
  types
    .flatMap(type => type.stalled ?? [])
    .sort((a, b) => b.in_handler - a.in_handler || b.in_child - a.in_child || b.seconds - a.seconds);

/// The records of all hosts, the latest first.
export const slowRequests = () => latest?.slow_requests ?? [];

/// The running singletons of all types, for each host that has answered.
export function runningByHost({hosts, types}) {
  const sums = new Map(hosts.map(node => [node, 0]));
  for (const {node, running} of types.flatMap(type => type.hosts)) {
    sums.set(node, sums.get(node) + running);
  }
  return sums;
}

/// The `most` busiest keys of all types: [{key, node, type, requests_per_second}].
export const busiestKeys = (types, most) =>
  types
    .flatMap(({type, busiest}) => busiest.map(one => ({...one, type})))
    .sort((a, b) => b.requests_per_second - a.requests_per_second)
    .slice(0, most);

/// What is known of a type: {now, history: [{at, type}]}. Null before the first answer.
export const typeByName = name =>
  latest && {
    now: latest.types.find(({type}) => type === name),
    history: samples.map(({at, types}) => ({at, type: types.get(name)})),
    windowSeconds: latest.window_seconds,
  };

export function onTypes(callback) {
  listener = callback;
}

const none = () => el('span', {class: 'dim'}, '–');

/// A small curve from 0 to its own maximum. A value that is not known leaves a gap.
function sparkline(name, read, text, kind) {
  const points = samples.slice(-90).map(({at, types}) => [at, read(types.get(name)) ?? null]);
  const highest = Math.max(0, ...points.map(([, value]) => value));
  const most = Math.max(1e-6, highest) * 1.1;
  const end = points.at(-1)[0];
  const span = Math.max(20000, end - points[0][0]);
  const steps = points.map(([at, value], index) => {
    if (value === null) return '';
    const command = (points[index - 1]?.[1] ?? null) === null ? 'M' : 'L';
    return `${command}${(72 - (72 * (end - at)) / span).toFixed(1)},${(19 - (18 * value) / most).toFixed(1)}`;
  });
  return el(
    'svg',
    {class: 'curve spark wide', width: 72, height: 20, 'aria-hidden': true},
    el('path', {class: kind, d: steps.join('')}),
    el('title', null, `From 0 to ${text(highest)}, in the last ${duration(span)}`),
  );
}

/// One bar with a part for each host, as long as its share of the running singletons.
function spread({running, hosts}) {
  const used = hosts.filter(host => host.running > 0);
  let before = 0;
  const parts = used.map(host => {
    const x = percentOf(before, running);
    before += host.running;
    return el(
      'rect',
      {x, width: percentOf(host.running, running), height: '100%'},
      el('title', null, `${count(host.running)} on ${host.node}`),
    );
  });
  return [
    count(running),
    used.length > 0 && [
      el('span', {class: 'dim'}, ` on ${plural(used.length, 'host')}`),
      el('span', {class: 'bar spread'}, el('svg', {'aria-hidden': true}, parts)),
    ],
  ];
}

const percentOf = (part, all) => `${((100 * part) / all).toFixed(1)}%`;

/// "0.4 (2 %)"
export function errorRate({errors_per_second: errors, requests_per_second: requests}) {
  if (errors === null) return none();
  if (errors === 0) return el('span', {class: 'dim'}, '0');
  return el('span', {class: 'bad-text'}, `${measure(errors)} (${percent(errors, requests)})`);
}

const columns = [
  {name: 'Type'},
  {name: 'Requests/s', class: 'number with-curve'},
  {name: 'Errors/s', class: 'number wide'},
  {name: 'Reply p50', class: 'number wide', title: 'From the start of the handler until the reply'},
  {name: 'Reply p99', class: 'number with-curve'},
  {name: 'Running', class: 'wide apart'},
  {name: 'Busiest key', class: 'wide key-column'},
];

function row(type, isSlowest) {
  const {type: name, reply_ms: reply, busiest} = type;
  const top = focus => busiest.length > 0 && keyLink(busiest[0].key, `${focus}/${name}`);
  return [
    [
      typeLink(name, `type/${name}`),
      isSlowest && [' ', el('span', {class: 'tag warn'}, 'slowest')],
      !type.durable && [
        ' ',
        el('span', {class: 'tag', title: 'Only durable types report times and errors'}, 'plain'),
      ],
      el('span', {class: 'sub narrow'}, top('narrow-top')),
      type.errors_per_second > 0 && el('span', {class: 'sub narrow'}, 'errors/s: ', errorRate(type)),
    ],
    [
      sparkline(name, one => one?.requests_per_second, measure),
      figureOf(measure(type.requests_per_second)),
    ],
    errorRate(type),
    reply ? duration(reply.p50) : none(),
    [
      sparkline(name, one => one?.reply_ms?.p99, duration, 'line1'),
      figureOf(reply ? duration(reply.p99) : none(), isSlowest),
    ],
    spread(type),
    busiest.length > 0
      ? [
          top('top'),
          ' ',
          el('span', {class: 'share'}, percent(busiest[0].requests_per_second, type.requests_per_second)),
        ]
      : none(),
  ];
}

const figureOf = (text, marked = false) =>
  el('span', {class: marked ? 'figure wait-text' : 'figure'}, text);

function choose(name) {
  order = name;
  showTypes();
}

function showTypes() {
  const {types, missing, window_seconds: seconds} = latest;
  occupy('types', types.length + missing.length > 0);
  const worst = slowest(types);
  const hosts = new Set(types.flatMap(type => type.hosts.map(host => host.node)));
  const all = types.reduce((sum, type) => sum + type.requests_per_second, 0);
  fill(
    find('#types-total'),
    `${measure(all)} requests/s on ${plural(hosts.size, 'host')}, in the last ${count(seconds)} s`,
  );
  fill(
    find('#types-orders'),
    types.length > 1 &&
      Object.keys(orders).map(name =>
        el(
          'button',
          {
            type: 'button',
            'aria-pressed': String(order === name),
            'data-focus': `types/${name}`,
            onclick: () => choose(name),
          },
          name,
        ),
      ),
  );
  const sorted = [...types].sort((a, b) => orders[order](b) - orders[order](a));
  fill(
    find('#types-body'),
    types.length > 0 && table(columns, sorted.map(type => row(type, type === worst))),
    missing.length > 0 &&
      el(
        'p',
        {class: 'hint wait-text'},
        'These numbers leave out ',
        missing
          .slice(0, 5)
          .map(({node, why}, at) => [at > 0 && ', ', el('bdi', null, node), ` (${why})`]),
        missing.length > 5 && `, and ${plural(missing.length - 5, 'more host')}`,
        '.',
      ),
  );
}

/// The table of some of `busiestKeys`. `focus`: tells its links from those of another such table.
export function busiestTable(keys, focus, withType) {
  const most = keys[0].requests_per_second;
  return table(
    [
      {name: 'Key'},
      withType && {name: 'Type', class: 'name-column wide'},
      {name: 'Host', class: 'name-column wide'},
      {name: 'Requests/s', class: 'number with-curve'},
    ].filter(Boolean),
    keys.map(one =>
      [
        keyLink(one.key, `${focus}/${jsonText(one.key)}`),
        withType && el('bdi', null, one.type),
        el('bdi', null, one.node),
        [meter(one.requests_per_second / most), figureOf(measure(one.requests_per_second))],
      ].filter(Boolean),
    ),
  );
}

function showBusiest() {
  const keys = busiestKeys(latest.types, busiestShown);
  occupy('busiest', keys.length > 0);
  fill(
    find('#busiest-body'),
    keys.length > 0
      ? busiestTable(keys, 'busiest', true)
      : el('p', {class: 'empty'}, 'No singleton has had a request lately.'),
  );
}

function showSlow() {
  const records = slowRequests();
  occupy('slow', records.length > 0);
  fill(
    find('#slow-body'),
    records.length > 0
      ? slowTable(records.slice(0, slowShown), 'slow')
      : el('p', {class: 'empty'}, 'No host has a record of a slow request.'),
    records.length > slowShown && el('p', {class: 'hint'}, 'Click a type or a key for earlier ones.'),
  );
}

export async function refreshTypes() {
  try {
    latest = await get('types');
  } catch (error) {
    showActivity(null);
    throw error;
  }
  const at = Date.now();
  // The page was hidden, or the cluster away: the curves get a gap.
  if (at - samples.at(-1)?.at > 30000) samples.push({at: at - 1, types: new Map()});
  samples.push({at, types: new Map(latest.types.map(type => [type.type, type]))});
  while (samples[0].at < at - kept) samples.shift();
  showTypes();
  showHosts(latest);
  showBusiest();
  showSlow();
  showActivity({failing: failingTypes(latest), stalled: stalledKeys(latest), running: runningByHost(latest)});
  listener();
}
