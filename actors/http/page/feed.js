// The feed of events: what the log decided, the latest first.

import {el, fill, find, moment, now, sentenceParts} from './dom.js';
import {isPassing, isRare, mark, plural, sentence, spoken, visible} from './words.js';

const mostShown = 100;
const quietFor = 4000; // ms between two announcements to a screen reader

// Locks may change thousands of times a second: what is rare has a list of its own, so that it stays.
const lists = {all: [], rare: []};
let view = 'all';
let held = false; // the reader holds it still
let waiting = 0; // events that came meanwhile
let planned = false;

function line(event) {
  if (event.event === 'missed') {
    const what = event.missed > 0 ? plural(event.missed, 'more event') : 'More events';
    return el('li', {class: 'gap'}, `${what} occurred than are listed.`);
  }
  return el(
    'li',
    {class: mark(event), title: event.detail ? visible(event.detail) : null},
    moment(event.at),
    el('span', null, sentenceParts(sentence(event))),
  );
}

function tools() {
  const choice = (name, text) =>
    el(
      'button',
      {
        type: 'button',
        'aria-pressed': String(view === name),
        'data-focus': name,
        onclick: () => choose(name),
      },
      text,
    );
  fill(
    find('#events-tools'),
    el(
      'div',
      {class: 'orders', role: 'group', 'aria-label': 'Event filter'},
      choice('all', 'All'),
      choice('rare', 'Without locks'),
    ),
    el(
      'button',
      {
        type: 'button',
        class: 'plain',
        'aria-pressed': String(held),
        'data-focus': 'hold',
        onclick: hold,
      },
      held ? `Resume${waiting > 0 ? ` (${plural(waiting, 'new event')})` : ''}` : 'Pause',
    ),
  );
}

function choose(name) {
  view = name;
  tools();
  draw();
}

function hold() {
  held = !held;
  waiting = 0;
  tools();
  draw();
}

const drawn = new WeakMap();

function draw() {
  planned = false;
  const body = find('#events-body');
  if (held) return tools();
  const rows = lists[view].map(event => {
    if (!drawn.has(event)) drawn.set(event, line(event));
    return drawn.get(event);
  });
  if (rows.length === 0) {
    fill(
      body,
      el(
        'li',
        {class: 'empty'},
        view === 'all'
          ? 'No recent events.'
          : 'No recent node, leader or singleton events.',
      ),
    );
    return;
  }
  // Rows that are there stay as they are, also while somebody selects their text.
  const stay = new Set(rows);
  for (const old of [...body.children]) if (!stay.has(old)) old.remove();
  let at = body.firstChild;
  for (const row of rows) {
    if (row === at) at = at.nextSibling;
    else body.insertBefore(row, at);
  }
}

let announceAfter = 0;
let toSay = [];

/// Not one that the stream began with.
const isFresh = event => !event.at || now() - new Date(event.at) < 10000;

/// Tells a screen reader of what is rare, some at once and not too often.
function announce(events) {
  const news = events.filter(
    event => isRare(event) && ['lost', 'lead'].includes(mark(event)) && isFresh(event),
  );
  if (news.length === 0) return;
  toSay.push(...news);
  if (toSay.length > news.length) return;
  setTimeout(
    () => {
      const last = toSay.slice(-3).map(event => `${spoken(sentence(event))}.`);
      const rest = toSay.length - last.length;
      find('#announcer').textContent =
        `${rest > 0 ? `${plural(rest, 'event')}, and: ` : ''}${last.join(' ')}`;
      toSay = [];
      announceAfter = Date.now() + quietFor;
    },
    Math.max(300, announceAfter - Date.now()),
  );
}

let newest = [0, 0];

/// True if the event is behind all that are here. After a pause the stream begins with the latest ones,
/// some of which may be known.
function isNew(event) {
  if (event.event === 'missed') return true;
  const [index, part] = String(event.id).split('.').map(Number);
  if (index < newest[0] || (index === newest[0] && part <= newest[1])) return false;
  newest = [index, part];
  return true;
}

let gap = null; // the last event of the kind "missed"

/// Many short locks leave a gap in each answer: those of some seconds are one line.
function joinsGap(event) {
  if (event.event !== 'missed') return false;
  if (gap && now() - gap.since < 10000) {
    gap.missed += event.missed;
    drawn.delete(gap);
    return true;
  }
  gap = event;
  gap.since = now();
  return false;
}

/// Adds events, in the order of the log.
export function addEvents(list) {
  const events = list.filter(event => isNew(event) && !isPassing(event) && !joinsGap(event));
  for (const event of events) {
    lists.all.unshift(event);
    if (isRare(event)) lists.rare.unshift(event);
  }
  for (const list of Object.values(lists)) list.length = Math.min(list.length, mostShown);
  if (held) waiting += events.length;
  announce(events);
  if (!planned) {
    planned = true;
    requestAnimationFrame(draw);
  }
}

const states = {
  open: '',
  broken: 'Connection lost: new events are not shown. Reconnecting …',
  resting: 'Too many events to display. The feed pauses for a few seconds.',
};

export function feedState(state, detail) {
  const target = find('#events-state');
  target.textContent = states[state];
  target.title = state === 'broken' ? visible(String(detail)) : '';
  target.dataset.state = state;
  if (state === 'resting') addEvents([{event: 'missed', missed: 0}]);
  if (state === 'open' && lists.all.length === 0) draw();
}

tools();
