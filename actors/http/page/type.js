// The sheet of one singleton type: its curves, its busiest keys, and its hosts.

import {d3, drawCharts} from './chart.js';
import {el, fact, fill, find, meter, openSheet, sheetHeader, table} from './dom.js';
import {slowSection} from './slow.js';
import {busiestTable, errorRate, onTypes, slowRequests, typeByName} from './types.js';
import {byteSize, count, decoded, duration, measure} from './words.js';

const sheet = find('#type');
const body = find('#type-body');
let name = null; // null: the sheet is closed
let lib = null;

const charts = [
  {
    title: 'Per second',
    lines: [
      {name: 'requests', text: measure},
      {name: 'errors', text: measure},
    ],
    read: type => [type?.requests_per_second ?? null, type?.errors_per_second ?? null],
    none: 'not known',
  },
  {
    title: 'Time until the reply',
    lines: [
      {name: 'p50', text: duration},
      {name: 'p99', text: duration},
    ],
    read: type => [type?.reply_ms?.p50 ?? null, type?.reply_ms?.p99 ?? null],
    none: 'no requests',
  },
];

const percentiles = (title, ms) =>
  ms && fact(title, ['p50', 'p90', 'p99'].map(at => `${at} ${duration(ms[at])}`).join(', '));

function facts(type, seconds) {
  return el(
    'section',
    null,
    el('h3', null, `In the last ${count(seconds)} s`),
    el(
      'dl',
      null,
      percentiles('In the handler', type.handler_ms),
      percentiles('Until the reply', type.reply_ms),
      percentiles('Alarms are late', type.alarm_late_ms),
      type.durable &&
        fact(
          'Saves',
          `${measure(type.saves_per_second)}/s, ${byteSize(Math.round(type.saved_bytes_per_second))}/s`,
        ),
      fact('Starts', `${measure(type.starts_per_second)}/s`),
      fact('Passivations', `${measure(type.passivations_per_second)}/s`),
    ),
    el(
      'p',
      {class: 'hint'},
      type.durable
        ? 'A reply waits for the handler, and then for the save. Time in the mailbox is not counted.'
        : 'This type is not durable, so its times and errors are not known.',
    ),
  );
}

function hosts(type) {
  const most = Math.max(1, ...type.hosts.map(host => host.running));
  return el(
    'section',
    null,
    el('h3', null, 'Hosts'),
    table(
      [
        {name: 'Host'},
        {name: 'Running', class: 'number with-curve'},
        {name: 'Requests/s', class: 'number'},
        {name: 'Errors/s', class: 'number wide'},
      ],
      type.hosts.map(host => [
        el('bdi', null, host.node),
        [meter(host.running / most), el('span', {class: 'figure'}, count(host.running))],
        measure(host.requests_per_second),
        errorRate(host),
      ]),
    ),
  );
}

function show() {
  if (name === null) return;
  const known = typeByName(name);
  const header = sheetHeader(sheet, name);
  if (!known?.now) {
    const text = known ? 'No host has started a singleton of this type.' : 'Loading …';
    fill(body, header, el('p', {class: 'verdict'}, text));
    return;
  }
  const {now: type, history} = known;
  const points = history.map(one => ({at: one.at, values: charts.map(({read}) => read(one.type))}));
  const width = body.querySelector('.verdict').clientWidth;
  fill(
    body,
    header,
    el(
      'p',
      {class: 'verdict'},
      `${count(type.running)} running, with ${measure(type.requests_per_second)} requests/s.`,
    ),
    lib && el('section', {class: 'charts'}, drawCharts(lib, charts, points, width)),
    type.busiest.length > 0 &&
      el('section', null, el('h3', null, 'Busiest keys'), busiestTable(type.busiest, 'hot', false)),
    facts(type, known.windowSeconds),
    hosts(type),
    slowSection(slowRequests().filter(record => record.type === name), 'slow-type'),
  );
}

onTypes(show);

/// Opens the sheet of a type, or closes it with null. `word`: percent-encoded, as in the address.
export function showType(word) {
  name = word === null ? null : decoded(word);
  if (name === null) {
    if (sheet.open) sheet.close();
    return;
  }
  fill(body, sheetHeader(sheet, name), el('p', {class: 'verdict'}));
  openSheet(sheet);
  show();
  d3().then(loaded => {
    lib = loaded;
    show();
  });
}
