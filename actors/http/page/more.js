// The panels that are loaded after the first picture, and how often each is refreshed.

import {repeat, repeatWhenOld} from './api.js';
import {refreshCurves} from './curves.js';
import {find} from './dom.js';
import {addEvents, feedState} from './feed.js';
import {refreshSingletons, singletonEvent} from './singletons.js';
import {refreshStates} from './states.js';
import {follow} from './stream.js';
import {refreshTypes} from './types.js';
import {refreshWaits} from './waits.js';
import {refreshWarnings} from './warnings.js';
import {parseJson} from './words.js';

const polls = [
  repeatWhenOld(refreshSingletons, 3000, '#singletons'),
  repeatWhenOld(refreshWaits, 3000, '#waits'),
];

/// What was asked for is old now.
export const setOld = () => polls.forEach(poll => poll.setOld());

/// Marks panels while there is no new answer for them.
function staleOnError(...panels) {
  return error => panels.forEach(panel => find(panel).classList.toggle('stale', Boolean(error)));
}

// A slow answer has waited for a silent host, and has cost nothing.
repeat(refreshTypes, 2000, staleOnError('#types', '#hosts', '#busiest'), 1);
// It paces its reads by itself.
repeat(refreshStates, 3000, staleOnError('#states'), 1);
repeat(refreshWarnings, 3000);

const curves = repeat(refreshCurves, 5000);
setTimeout(curves.now, 1000); // A rate wants two looks.

function read({event, data}) {
  try {
    return [{event, ...parseJson(data)}];
  } catch {
    console.warn('An event is not JSON', data);
    return [];
  }
}

/// `on.news(events)`: something has changed; `on.broken()`: the node ended the stream.
export function followEvents(on) {
  follow('api/v1/events?latest=50', {
    state(state, detail) {
      feedState(state, detail);
      if (state === 'broken') on.broken();
    },
    events(list) {
      const events = list.flatMap(read);
      addEvents(events);
      events.forEach(singletonEvent);
      on.news(events);
    },
  });
}
