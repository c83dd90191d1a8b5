// Singletons by the node that they live on, and the latest moves between nodes.

import {get} from './api.js';
import {el, fill, find, keyLink, now, occupy, since} from './dom.js';
import {jsonText, plural, singletonState, visible} from './words.js';

/// Singletons by node, in the order of the nodes' names: [{node, names}]. Those without a node come last.
export function byNode(names) {
  const groups = new Map();
  for (const one of names) {
    const node = one.node ?? null;
    if (!groups.has(node)) groups.set(node, []);
    groups.get(node).push(one);
  }
  return [...groups]
    .map(([node, list]) => ({node, names: list}))
    .sort(
      (a, b) =>
        (a.node === null) - (b.node === null) ||
        a.node.localeCompare(b.node, 'en', {numeric: true}),
    );
}

/// Sees moves of singletons: one that runs on another node than where it was last, whether a list or an
/// event tells of it first.
export class Moves {
  #where = new Map();
  /// The latest first: {key, from, to, at}.
  latest = [];

  /// Where a singleton runs since `at`. True if it has moved. Remembers the places of 10,000. The
  /// latest events are told again whenever their stream begins: what is older than the last is no news.
  see(key, node, at) {
    const name = jsonText(key);
    const before = this.#where.get(name);
    if (before && before.at > at) return false;
    if (this.#where.size >= 10000) this.#where.clear();
    this.#where.set(name, {node, at});
    if (!before || before.node === node) return false;
    this.latest = [{key, from: before.node, to: node, at}, ...this.latest].slice(0, 5);
    return true;
  }
}

const asked = 500;
const shownAtFirst = 8;
const fresh = 10000; // ms that a move is marked
const moves = new Moves();
const opened = new Set();
let latest = null;

function chip(one) {
  const moved = moves.latest.some(
    ({key, at}) => jsonText(key) === jsonText(one.name) && now() - new Date(at) < fresh,
  );
  const trouble = one.failed_with || one.unreachable || one.problem;
  return el(
    'li',
    {
      class: `chip${moved ? ' moved' : ''}${trouble ? ' trouble' : ''}`,
      title: one.problem || one.note ? visible(one.problem ?? one.note) : null,
    },
    keyLink(one.name, `name/${jsonText(one.name)}`),
    one.state !== 'running' && el('span', {class: 'sub'}, ` ${singletonState(one.state)}`),
  );
}

// It shows no counts, because the list may be only the first page. The table of nodes has them.
function group({node, names}) {
  const open = opened.has(node);
  const seen = open ? names : names.slice(0, shownAtFirst);
  const toggle = () => {
    if (!opened.delete(node)) opened.add(node);
    show();
  };
  const title = node === null ? 'on no node' : visible(node);
  return el(
    'section',
    {class: 'host'},
    el('h3', null, el('bdi', null, title)),
    el(
      'ul',
      {class: 'chips'},
      seen.map(chip),
      names.length > shownAtFirst &&
        el(
          'li',
          null,
          el(
            'button',
            {
              type: 'button',
              'data-focus': `more/${node}`,
              onclick: toggle,
              'aria-label': open ? `Fewer of ${title}` : `More of ${title}`,
            },
            open ? 'fewer' : 'more',
          ),
        ),
    ),
  );
}

function show() {
  if (!latest) return;
  const {names, next} = latest;
  occupy('singletons', names.length > 0);
  fill(
    find('#singletons-body'),
    moves.latest.length > 0 &&
      el(
        'ul',
        {class: 'moves', 'aria-label': 'Recently moved'},
        moves.latest.map(one =>
          el(
            'li',
            null,
            keyLink(one.key),
            ' moved from ',
            el('bdi', null, visible(one.from ?? 'a node')),
            ' to ',
            el('bdi', {class: 'strong'}, visible(one.to ?? 'a node')),
            one.at && [', ', since(one.at), ' ago'],
          ),
        ),
      ),
    names.length === 0
      ? el('p', {class: 'empty'}, 'No singleton is running. The first message to its name starts one.')
      : byNode(names).map(group),
    next &&
      el(
        'p',
        {class: 'hint'},
        `The first ${plural(names.length, 'singleton')} by name. The search finds all.`,
      ),
  );
}

export async function refreshSingletons() {
  latest = await get('names', {limit: asked});
  for (const one of latest.names) {
    if (one.node !== null) moves.see(one.name, one.node, one.at);
  }
  show();
}

/// Takes an event, and shows it if a singleton has moved.
export function singletonEvent(event) {
  if (event.event === 'singleton_started' && moves.see(event.key, event.node, event.at)) show();
}
