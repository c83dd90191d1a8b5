// Elements from values. Everything that is no element becomes a text node: no string of a user is
// ever read as HTML, and none can reorder or hide the text around it.

import {
  duration,
  exactTime,
  isMadeUp,
  keyPath,
  keyWord,
  momentText,
  ownerName,
  shorten,
  visible,
} from './words.js';

const svgTags = new Set(['svg', 'g', 'path', 'line', 'rect', 'text', 'title', 'use']);
const textAttributes = new Set(['title', 'aria-label']);

function add(parent, child) {
  if (Array.isArray(child)) child.forEach(one => add(parent, one));
  else if (typeof child === 'string') parent.append(visible(child));
  else if (child !== null && child !== undefined && child !== false) parent.append(child);
}

/// el('a', {href: '#', class: 'key', onclick: f}, 'text', [el('b')]): an attribute that is null or
/// false is left out. 'svg:a' is the link of SVG, which is not that of HTML.
export function el(tag, attributes, ...children) {
  const made =
    svgTags.has(tag) || tag.startsWith('svg:')
      ? document.createElementNS('http://www.w3.org/2000/svg', tag.replace('svg:', ''))
      : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    if (name.startsWith('on')) made.addEventListener(name.slice(2), value);
    else if (textAttributes.has(name)) made.setAttribute(name, visible(String(value)));
    else made.setAttribute(name, value === true ? '' : value);
  }
  add(made, children);
  return made;
}

export const find = selector => document.querySelector(selector);

/// Focuses the element that is what another one was: the same `data-focus`.
export function focusAgain(name, within = document) {
  if (!name) return;
  const all = [...within.querySelectorAll('[data-focus]')];
  all.find(one => one.dataset.focus === name)?.focus({preventScroll: true});
}

/// Replaces what an element holds, unless that would change nothing: so a selection, the focus and
/// what a screen reader reads survive most refreshes.
export function fill(parent, ...children) {
  const next = parent.cloneNode(false);
  add(next, children);
  if (next.isEqualNode(parent)) return;
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  parent.replaceChildren(...next.childNodes);
  focusAgain(focused?.dataset.focus, parent);
}

/// Sets a text only if it changes.
export function say(target, text) {
  const shown = visible(String(text));
  if (target.textContent !== shown) target.textContent = shown;
}

// The clock of the voter that stamped an event and that of this browser may differ; see setClock.
let clockOffset = 0;

/// Takes the time of day that the node had when it answered. Differences below 2 s are the network.
export function setClock(nodeTime) {
  const offset = nodeTime - Date.now();
  clockOffset = Math.abs(offset) > 2000 ? offset : 0;
}

export const now = () => Date.now() + clockOffset;

/// "4 min 12 s", which goes on counting; the moment itself on hover. `at`: as in the API.
export function since(at, fallback = 'unknown') {
  if (!at) return el('span', {class: 'dim'}, fallback);
  const start = new Date(at);
  return el(
    'time',
    {datetime: at, 'data-since': start.getTime(), title: `since ${exactTime(start)}`},
    duration(now() - start),
  );
}

/// "14:03:11", or the day if it was another; all of it on hover.
export function moment(at) {
  if (!at) return el('span', {class: 'dim'}, '–');
  const date = new Date(at);
  return el('time', {datetime: at, title: exactTime(date)}, momentText(date, new Date(now())));
}

/// Lets all durations go on, but not those of a past that the page still shows.
export function tick() {
  const living = document.body.classList.contains('stale') ? '#alarm ' : '';
  for (const one of document.querySelectorAll(`${living}time[data-since]`)) {
    say(one, duration(now() - Number(one.dataset.since)));
  }
}

/// A key as a link to its page. Isolated, so that right-to-left text moves nothing beside it.
export function keyLink(key, focus = null) {
  const most = 72; // characters
  const word = visible(keyWord(key));
  return el(
    'a',
    {
      class: 'key',
      href: `#/lock/${keyPath(key)}`,
      'data-focus': focus,
      title: word.length > most ? shorten(word, 1000) : null,
    },
    el('bdi', null, shorten(word, most)),
  );
}

/// Who owns or waits: its note if it has one, and its node, unless that is only the note's process.
export function ownerCell(owner) {
  if (!owner) return el('span', {class: 'dim'}, 'nobody');
  const node =
    owner.node === null || owner.node === undefined ? 'a node that has ended' : owner.node;
  return el(
    'span',
    {class: 'owner'},
    el(
      'bdi',
      {class: owner.note ? 'note' : 'dim', title: owner.note ? visible(owner.note) : null},
      shorten(ownerName(owner), 90),
    ),
    !(owner.note && isMadeUp(node)) && [
      ' ',
      el('span', {class: 'on'}, 'on ', el('bdi', null, shorten(visible(node), 60))),
    ],
  );
}
