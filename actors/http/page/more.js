// What the first picture does without, and what is loaded behind it: who waits for whom, singletons,
// saved state, events, curves.

import {repeat, repeatWhenOld} from './api.js';
import {refreshCurves} from './curves.js';
import {addEvents, feedState} from './feed.js';
import {refreshSingletons, singletonEvent} from './singletons.js';
import {refreshStates} from './states.js';
import {follow} from './stream.js';
import {refreshWaits} from './waits.js';
import {parseJson} from './words.js';

const polls = [
  repeatWhenOld(refreshSingletons, 3000, '#singletons'),
  repeatWhenOld(refreshStates, 5000, '#states'),
  repeatWhenOld(refreshWaits, 3000, '#waits'),
];

/// What was asked for is old now.
export const setOld = () => polls.forEach(poll => poll.setOld());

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
