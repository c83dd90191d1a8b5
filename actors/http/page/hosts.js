// Each host's singletons, requests and memory, side by side.

import {el, fill, find, meter, occupy, table} from './dom.js';
import {keepersOfLog} from './nodes.js';
import {byteSize, count, measure, plural, visible} from './words.js';

const mostShown = 16;

/// From the answer of /api/v1/types, by name: [{node, running, requests, memory}]. A host without
/// singletons is among them. `memory` is null if the host has not told it.
export function hostLoads({hosts, types, memory}) {
  const loads = new Map(hosts.map(node => [node, {node, running: 0, requests: 0, memory: null}]));
  for (const share of types.flatMap(type => type.hosts)) {
    const load = loads.get(share.node);
    load.running += share.running;
    load.requests += share.requests_per_second;
  }
  for (const one of memory) loads.get(one.node).memory = one;
  return [...loads.values()].sort((a, b) => a.node.localeCompare(b.node, 'en', {numeric: true}));
}

/// A voter gets no singletons while other nodes host them, so it is no idle host then.
export function withoutEmptyVoters(loads, voters) {
  const votes = load => voters.includes(load.node);
  return loads.every(votes) ? loads : loads.filter(load => !votes(load) || load.running > 0 || load.memory?.short);
}

/// At most `most` of them, in their order: those short of memory, the busiest and the idlest.
export function extremes(loads, most) {
  const isShort = load => Boolean(load.memory?.short);
  const ranked = [...loads].sort(
    (a, b) => isShort(b) - isShort(a) || b.requests - a.requests || b.running - a.running,
  );
  const kept = new Set([...ranked.slice(0, most / 2), ...ranked.slice(-most / 2)]);
  return loads.filter(load => kept.has(load));
}

const columns = [
  {name: 'Singletons', of: load => load.running, text: count},
  {name: 'Requests/s', of: load => load.requests, text: measure},
  {name: 'Memory', of: load => load.memory?.used_bytes ?? null, text: byteSize},
];

function row(load, all) {
  const cell = ({of, text}) => [
    of(load) > 0 && meter(of(load) / Math.max(...all.map(of))),
    el('span', {class: 'figure'}, of(load) === null ? '–' : text(of(load))),
  ];
  const title = 'Its longest queues refuse messages';
  return [
    [
      el('bdi', null, visible(load.node)),
      load.memory?.short && [' ', el('span', {class: 'tag bad', title}, 'short of memory')],
    ],
    ...columns.map(cell),
  ];
}

export function showHosts(activity) {
  const all = withoutEmptyVoters(hostLoads(activity), keepersOfLog());
  occupy('hosts', activity.types.length > 0);
  fill(
    find('#hosts-body'),
    table(
      [{name: 'Host'}, ...columns.map(({name}) => ({name, class: 'number with-curve'}))],
      extremes(all, mostShown).map(load => row(load, all)),
    ),
    all.length > mostShown &&
      el('p', {class: 'hint'}, `The busiest and the idlest of ${plural(all.length, 'host')}.`),
  );
}
