// Warnings about singletons and saved state. Each names its key.

import {get} from './api.js';
import {el, fill, find, now, sentenceParts} from './dom.js';
import {lastCounts, onCounts} from './nodes.js';
import {largestState} from './states.js';
import {byteSize, count, duration, isOverdue, plural, visible} from './words.js';

const mostNamed = 3;

/// "KEY, KEY and 5 more". `all`: how many there are. With no key: "7 singletons".
function named(keys, all, what) {
  if (keys.length === 0) return [plural(all, what)];
  const parts = keys.slice(0, mostNamed).flatMap((key, at) => (at > 0 ? [', ', {key}] : [{key}]));
  const more = all - Math.min(keys.length, mostNamed);
  return more > 0 ? [...parts, ` and ${count(more)} more`] : parts;
}

const mostCauses = 10;

/// A sentence for each cause of stuck messages, so that an outage does not hide a bug. The rarest
/// come first. `all`: how many singletons have a stuck message.
function stuckWarnings(states, all) {
  const keysByCause = new Map();
  for (const {key, stuck_causes: causes} of states) {
    for (const cause of causes ?? []) keysByCause.set(cause, [...(keysByCause.get(cause) ?? []), key]);
  }
  const causes = [...keysByCause].sort(([, one], [, other]) => one.length - other.length);
  // The commonest cause is never left out.
  const shown = causes.filter((_, at) => at + 1 < mostCauses || at + 1 === causes.length);
  const isComplete = shown.length === causes.length && states.filter(state => state.stuck).length >= all;
  return [
    ...shown.map(([cause, keys]) => ['Stuck messages of ', ...named(keys, keys.length), `: ${visible(cause)}.`]),
    !isComplete && [`Messages of ${plural(all, 'singleton')} are stuck: see paxtor messages --summary.`],
  ];
}

/// A sentence (see words.js) for each warning. `counts`: of /api/v1/cluster. `states`: some saved
/// states, among them those with a warning. `largest`: a saved state, if one is known.
export function keyWarnings({counts, states, largest}, time) {
  const keysOf = test => states.filter(test).map(state => state.key);
  const about = (text, all, keys, what = 'key') =>
    all > 0 && [`${text}: `, ...named(keys, all, what), '.'];
  // The leader does not always know such a key.
  const given = key => ((key ?? null) === null ? [] : [key]);
  const overdue = isOverdue(counts.next_alarm, time) && duration(time - new Date(counts.next_alarm));
  const isUnreadable = state => state.problem?.startsWith('no host reads');
  return [
    about('In quarantine', counts.quarantined, given(counts.quarantined_key), 'singleton'),
    about('Not running on any host', counts.waiting_for_host, given(counts.waiting_key), 'singleton'),
    counts.imbalance && [`${visible(counts.imbalance).replace(/^t/, 'T')}.`],
    overdue &&
      (given(counts.next_alarm_key).length === 0
        ? [`An alarm is overdue by ${overdue}.`]
        : ['The alarm of ', {key: counts.next_alarm_key}, ` is overdue by ${overdue}.`]),
    ...stuckWarnings(states, counts.stuck_outboxes ?? 0),
    about('Near the size limit', counts.states_near_limit, keysOf(state => state.near_limit)),
    about('No host reads the saved schema', counts.unreadable_states, keysOf(isUnreadable)),
    counts.unfinished_imports > 0 && [
      `The import of ${plural(counts.unfinished_imports, 'singleton')} has not finished. If it has stopped, run it again.`,
    ],
    counts.state_bytes > 0.8 * counts.state_quota && [
      `Saved state takes ${byteSize(counts.state_bytes)} of its quota of ` +
        `${byteSize(counts.state_quota)}. At the quota, no state can grow.`,
      ...(largest ? [' ', {key: largest.key}, ` takes ${byteSize(largest.bytes)}.`] : []),
    ],
  ].filter(Boolean);
}

async function statesWithWarnings(counts) {
  const list = async options => (await get('states', options)).states;
  const states = [];
  if (counts.stuck_outboxes + counts.states_near_limit > 0) {
    for (const kind of ['singleton', 'lock']) states.push(...(await list({kind, warnings: true, limit: 1000})));
  }
  if (counts.unreadable_states > 0) {
    const first = await list({type: counts.unreadable_type, limit: 200});
    states.push(...first.filter(state => !state.stuck && !state.near_limit));
  }
  return states;
}

let warned = null; // the saved states that were read last

function show() {
  const known = {counts: lastCounts(), states: warned, largest: largestState()};
  fill(
    find('#key-warnings'),
    keyWarnings(known, now()).map(parts => el('li', null, sentenceParts(parts, 'warning'))),
  );
}

export async function refreshWarnings() {
  const counts = lastCounts();
  if (!counts) return;
  warned = await statesWithWarnings(counts);
  show();
}

onCounts(() => warned && show());
