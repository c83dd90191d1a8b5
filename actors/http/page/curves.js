// Curves of the last minutes out of this node's /metrics. They begin when the page is opened: a node
// keeps no history of its numbers.

import {getText} from './api.js';
import {d3, drawCharts} from './chart.js';
import {el, fill, find} from './dom.js';
import {parseMetrics, quantile, rate, total} from './metrics.js';
import {duration, measure} from './words.js';

const kept = 10 * 60 * 1000; // ms
const names = {
  grants: 'paxtor_lock_grants_total',
  entries: 'paxtor_log_entries_total',
  wait: 'paxtor_lock_wait_seconds',
  commit: 'paxtor_commit_seconds',
  lease: 'paxtor_lease_left_seconds',
};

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
      {name: 'changes in the cluster', text: measure},
      {name: 'locks granted here', text: measure},
    ],
    read: (before, later, seconds) => [
      rate(names.entries, before, later, seconds),
      total(later, names.grants) > 0 ? rate(names.grants, before, later, seconds) : null,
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

async function show() {
  const body = find('#curves-body');
  const lib = await d3();
  if (!lib) {
    fill(body, el('p', {class: 'empty'}, 'Charts need d3: build Paxtor with libjs-d3 installed.'));
    return;
  }
  const figures = drawCharts(lib, charts, points, body.clientWidth);
  fill(body, figures.length > 0 ? figures : el('p', {class: 'empty'}, 'Measuring …'));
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
  if (before) show();
}).observe(find('#curves'));
