// Elements from values. Everything that is no element becomes a text node: no string of a user is
// ever read as HTML, and none can reorder or hide the text around it.

import {
  count,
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

/// Makes the children of `old` equal to those of `next`. Only what differs is replaced. An element
/// with the attribute `data-own` looks after its own children.
function update(old, next) {
  const wanted = [...next.childNodes];
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
  wanted.forEach((node, at) => {
    const there = old.childNodes[at];
    if (!there) old.append(node);
    else if (!there.cloneNode(false).isEqualNode(node.cloneNode(false))) there.replaceWith(node);
    else if (!there.hasAttribute?.('data-own')) update(there, node);
  });
}

/// Changes what an element holds, and keeps the elements that stay the same. So a click, a selection,
/// the focus and what a screen reader reads survive a refresh of the numbers beside them.
/// An element's handlers must depend only on its attributes.
export function fill(parent, ...children) {
  const next = parent.cloneNode(false);
  add(next, children);
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  update(parent, next);
  if (focused && !focused.isConnected) focusAgain(focused.dataset.focus, parent);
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
      href: `#/key/${keyPath(key)}`,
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

/// A singleton type as a link to its sheet.
export const typeLink = (type, focus = null) =>
  el(
    'a',
    {class: 'name', href: `#/type/${encodeURIComponent(type)}`, 'data-focus': focus},
    el('bdi', null, type),
  );

/// The elements of a sentence (see words.js). `focus`: tells its links from others to the same keys.
export const sentenceParts = (parts, focus = null) =>
  parts.map(part => {
    if (typeof part === 'string') return part;
    if ('key' in part) return keyLink(part.key, focus && `${focus}/${keyWord(part.key)}`);
    if ('node' in part) return el('bdi', {class: 'strong'}, part.node ?? 'a node');
    return ownerCell(part.owner);
  });

/// A table whose columns keep their width, whatever is in them. `columns`: [{name, class, title}].
/// A row has the content of each cell, and the first one is its heading.
export function table(columns, rows) {
  const heading = ({name, ...attributes}) => el('th', {scope: 'col', ...attributes}, name);
  const cell = (content, at) =>
    el(at === 0 ? 'th' : 'td', {scope: at === 0 && 'row', class: columns[at].class}, content);
  return el(
    'table',
    {class: 'fixed'},
    el('thead', null, el('tr', null, columns.map(heading))),
    el('tbody', null, rows.map(row => el('tr', null, row.map(cell)))),
  );
}

/// A bar beside a number. `share`: from 0 to 1.
export const meter = share =>
  el(
    'svg',
    {class: 'meter wide', width: 72, height: 8, 'aria-hidden': true},
    el('rect', {width: `${Math.max(1, Math.round(100 * share))}%`, height: 8, rx: 2}),
  );

/// A line of a description list.
export const fact = (name, ...value) => [el('dt', null, name), el('dd', null, value)];

const emptyFor = 20000; // ms
const leaving = new Map(); // timers by panel

/// Shows a panel and its link while it has content. An empty one gives up its room after a while,
/// so that short locks do not make the page jump.
export function occupy(id, hasContent) {
  const show = shown => {
    clearTimeout(leaving.get(id));
    leaving.delete(id);
    for (const one of document.querySelectorAll(`#${id}, nav [href="#${id}"]`)) one.hidden = !shown;
  };
  if (hasContent) show(true);
  else if (!leaving.has(id)) leaving.set(id, setTimeout(show, emptyFor, false));
}

/// The title of a sheet, which is a dialog, and the link that closes it.
export function sheetHeader(sheet, title) {
  const word = visible(title);
  const close = event => {
    event.preventDefault();
    sheet.close();
  };
  return el(
    'header',
    null,
    el('h2', {id: `${sheet.id}-title`, tabindex: -1}, el('bdi', {class: 'key'}, shorten(word, 240))),
    word.length > 240 &&
      el(
        'details',
        null,
        el('summary', null, `All ${count(word.length)} characters`),
        el('bdi', {class: 'key'}, word),
      ),
    el(
      'a',
      {class: 'close', href: '#/', 'aria-label': 'Close', 'data-focus': 'close', onclick: close},
      '✕',
    ),
  );
}

export function openSheet(sheet) {
  if (sheet.open) return;
  const from = document.activeElement?.dataset?.focus;
  sheet.showModal();
  // The browser would focus the very element, which a refresh may have replaced.
  sheet.addEventListener('close', () => focusAgain(from), {once: true});
}
