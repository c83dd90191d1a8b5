// Curves of the last minutes out of this node's /metrics. They begin when the page is opened: a node
// keeps no history of its numbers.

import {getText} from './api.js';
import {el, fill, find} from './dom.js';
import {parseMetrics, quantile, rate, total} from './metrics.js';
import {duration, exactTime, measure} from './words.js';

const kept = 10 * 60 * 1000; // ms
const names = {
  grants: 'paxtor_lock_grants_total',
  entries: 'paxtor_log_entries_total',
  wait: 'paxtor_lock_wait_seconds',
  commit: 'paxtor_commit_seconds',
  lease: 'paxtor_lease_left_seconds',
};

// As in panels.css.
const least = 196;
const gap = 24;

const span = seconds => duration(seconds * 1000);

/// "p50 0.4 ms, p99 2.1 ms"
const within = [
  {name: 'p50', text: span},
  {name: 'p99', text: span},
];
const halfAndMost = name => (before, later) =>
  [0.5, 0.99].map(share => quantile(share, name, before, later));

/// `read(before, later, seconds)`: the value of each line, null if there is none.
const charts = [
  {
    title: 'Per second',
    lines: [
      {name: 'locks granted here', text: measure},
      {name: 'changes in the cluster', text: measure},
    ],
    read: (before, later, seconds) => [
      rate(names.grants, before, later, seconds),
      rate(names.entries, before, later, seconds),
    ],
    none: 'not known',
  },
  {
    title: 'Lock wait time on this node',
    lines: within,
    read: halfAndMost(names.wait),
    none: 'no lock requests',
  },
  {
    title: 'Commit latency',
    lines: within,
    read: halfAndMost(names.commit),
    none: 'only the leader measures it',
  },
  {
    title: 'Lease of this node',
    lines: [{name: 'left', text: span}],
    read: (before, later) => [total(later, names.lease) ?? null],
    none: 'no lease',
  },
];

const points = []; // {at, values: for each chart, for each line}
let before = null;
let loaded = null;

/// d3 is large, and the first picture does without: it is loaded with the first curve.
function d3() {
  loaded ??= new Promise((done, failed) => {
    document.head.append(
      el('script', {
        src: 'assets/d3.js',
        onload: () => done(window.d3),
        onerror: () => failed(new Error('d3 cannot be loaded')),
      }),
    );
  });
  return loaded;
}

function figure(lib, chart, index, width) {
  const height = 72;
  const own = points.map(({at, values}) => ({at, values: values[index]}));
  const all = own.flatMap(({values}) => values).filter(value => value !== null);
  const last = own.at(-1)?.values ?? [];
  const none = points.length === 0 ? 'measuring …' : chart.none;
  const end = points.at(-1)?.at ?? Date.now();
  const first = Math.max(end - kept, Math.min(points[0]?.at ?? end, end - 20000));
  const x = lib.scale.linear().domain([first, end]).range([0, width]);
  const y = lib.scale
    .linear()
    .domain([0, Math.max(...all, 1e-6) * 1.1])
    .range([height - 1, 4]);
  const path = lib.svg
    .line()
    .defined(point => point[1] !== null)
    .x(point => x(point[0]))
    .y(point => y(point[1]));
  const numbers = chart.lines.map((line, at) => ({
    ...line,
    now: (last[at] ?? null) === null ? null : line.text(last[at]),
    most: Math.max(...own.map(({values}) => values[at] ?? -Infinity)),
  }));
  const spoken =
    all.length === 0
      ? `${chart.title}: ${none}`
      : `${chart.title}. ${numbers
          .map(
            line =>
              `${line.name}: ${line.now ?? none}, at most ${line.text(Math.max(0, line.most))}`,
          )
          .join('. ')}`;
  return el(
    'figure',
    null,
    el(
      'figcaption',
      null,
      el('span', {class: 'title'}, chart.title),
      numbers.every(line => line.now === null)
        ? el('span', {class: 'none'}, none)
        : numbers.map(
            (line, at) =>
              line.now !== null &&
              el('span', {class: `value line${at}`}, `${line.name} `, el('strong', null, line.now)),
          ),
    ),
    el(
      'svg',
      {
        class: 'curve',
        width,
        height,
        viewBox: `0 0 ${width} ${height}`,
        role: 'img',
        'aria-label': spoken,
      },
      el('line', {class: 'axis', x1: 0, x2: width, y1: height - 0.5, y2: height - 0.5}),
      chart.lines.map((_, at) =>
        el('path', {class: `line${at}`, d: path(own.map(one => [one.at, one.values[at]])) ?? ''}),
      ),
      own.length > 0 && el('title', null, `${exactTime(new Date(first))} until now`),
    ),
  );
}

async function show() {
  const body = find('#curves-body');
  const lib = await d3();
  const wide = body.clientWidth;
  const columns = Math.max(1, Math.min(charts.length, Math.floor((wide + gap) / (least + gap))));
  const width = Math.floor((wide - (columns - 1) * gap) / columns);
  fill(
    body,
    charts.map((chart, index) => figure(lib, chart, index, width)),
  );
}

export async function refreshCurves() {
  const later = {
    at: Date.now(),
    samples: parseMetrics(await getText('metrics'), Object.values(names)),
  };
  if (before) {
    const seconds = (later.at - before.at) / 1000;
    // After a pause the mean over all of it would be drawn as one moment.
    if (seconds < 60) {
      points.push({
        at: later.at,
        values: charts.map(chart => chart.read(before.samples, later.samples, seconds)),
      });
    }
    while (points[0]?.at < later.at - kept) points.shift();
  }
  before = later;
  show().catch(error => console.error(error));
}

new ResizeObserver(() => {
  if (loaded) show();
}).observe(find('#curves'));
