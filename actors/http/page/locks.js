// The table of locks: a page at a time, or those held longest and waited for most.

import {get} from './api.js';
import {el, fill, find, keyLink, occupy, ownerCell, since, table} from './dom.js';
import {count, jsonText, plural, shorten, visible} from './words.js';

const pageSize = 20;
const scanPage = 1000;
const scanMost = 20000;

/// What the address says: {prefix, node, order, after}.
let wanted = {prefix: '', node: '', order: '', after: ''};
let next = '';

/// The address of a view of the table.
export function locksAddress(changes = {}) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries({...wanted, after: '', ...changes})) {
    if (value) query.set(name, value);
  }
  return `#/locks${query.size > 0 ? `?${query}` : ''}`;
}

/// Locks in the order "longest" (held the longest first) or "waits" (most waiters first). A token is a
/// place in the log: the smaller, the earlier, whatever the clocks say.
export function ordered(locks, order) {
  const token = lock => lock.holder?.token ?? Infinity;
  const earlier = (a, b) => (token(a) < token(b) ? -1 : token(a) > token(b) ? 1 : 0);
  return [...locks].sort(
    order === 'waits' ? (a, b) => b.waiting_count - a.waiting_count || earlier(a, b) : earlier,
  );
}

/// All locks that match, up to a bound, and the best of them in the order that is wanted. The API lists
/// by key, so this looks at every one.
async function scan({prefix, node, order}) {
  let best = [];
  let seen = 0;
  let after = '';
  do {
    const page = await get('locks', {
      prefix,
      node,
      waited: order === 'waits',
      after,
      limit: scanPage,
    });
    seen += page.locks.length;
    best = ordered(
      [...best, ...page.locks.filter(lock => lock.holder || order === 'waits')],
      order,
    ).slice(0, pageSize);
    after = page.next ?? '';
  } while (after && seen < scanMost);
  return {locks: best, seen, cut: Boolean(after)};
}

/// Asks for the locks that are wanted now and shows them.
export async function refreshLocks() {
  const asked = wanted;
  const {prefix, node, order, after} = asked;
  const found = order
    ? await scan(asked)
    : await get('locks', {prefix, node, after, limit: pageSize});
  if (asked !== wanted) return refreshLocks();
  next = order ? '' : (found.next ?? '');
  show(found);
}

const orders = [
  ['', 'By key'],
  ['longest', 'Held longest'],
  ['waits', 'Most waiters'],
];

/// Takes the address: query is URLSearchParams. True if that asks for other locks than before.
export function wantLocks(query) {
  const read = name => query.get(name) ?? '';
  const order = orders.some(([name]) => name === read('order')) ? read('order') : '';
  const now = {prefix: read('prefix'), node: read('node'), order, after: read('after')};
  const changed = JSON.stringify(now) !== JSON.stringify(wanted);
  if (changed) wanted = now;
  showTools();
  if (isNarrowed()) occupy('locks', true);
  return changed;
}

const isNarrowed = () => Object.values(wanted).some(Boolean);

/// A link that takes this condition away.
const filter = (name, text) =>
  wanted[name] &&
  el(
    'a',
    {class: 'filter', href: locksAddress({[name]: ''}), 'data-focus': name, title: 'Remove this filter'},
    text,
    el('bdi', null, shorten(wanted[name], 40)),
    ' ✕',
  );

function showTools() {
  fill(
    find('#locks-orders'),
    orders.map(([name, text]) =>
      el(
        'a',
        {
          href: locksAddress({order: name}),
          'data-focus': `order/${name}`,
          'aria-current': wanted.order === name ? 'true' : null,
        },
        text,
      ),
    ),
    filter('node', 'only node '),
    filter('prefix', 'only keys that begin with '),
  );
}

/// One block for the holder and one for each waiter: a queue is seen before its number is read.
function queue(lock) {
  const waiting = lock.waiting_count;
  const drawn = Math.min(waiting, 8);
  const block = (at, kind) =>
    el('rect', {x: at * 7, y: 1, width: 5, height: 12, rx: 1, class: kind});
  return [
    el(
      'svg',
      {class: 'queue', width: (drawn + 1) * 7, height: 14, 'aria-hidden': true},
      block(0, lock.holder ? 'holds' : 'free'),
      Array.from({length: drawn}, (_, at) => block(at + 1, 'waits')),
    ),
    el('span', {class: waiting > 0 ? 'wait-text' : 'dim'}, waiting > 0 ? count(waiting) : '0'),
  ];
}

function lockRow(lock) {
  const reserved = lock.delayed_count ? 'in a lock delay' : 'reserved for its first waiter';
  const holder = lock.holder
    ? ownerCell(lock.holder)
    : el(
        'span',
        {class: 'dim'},
        lock.state === 'reserved' ? reserved : 'nobody',
      );
  if (lock.shared_count > 1) holder.append(` and ${count(lock.shared_count - 1)} more`);
  return [
    [
      keyLink(lock.key, `lock/${jsonText(lock.key)}`),
      el('span', {class: 'sub narrow'}, holder.cloneNode(true)),
    ],
    holder,
    lock.holder ? since(lock.holder.at) : '–',
    queue(lock),
  ];
}

const columns = [
  {name: 'Lock'},
  {name: 'Held by', class: 'wide'},
  {name: 'For', class: 'time'},
  {name: 'Waiting', class: 'waiting'},
];

function emptyText() {
  if (wanted.prefix)
    return [
      'No held lock has the prefix ',
      el('bdi', null, visible(wanted.prefix)),
      '. ',
      el('a', {href: `#/key/${encodeURIComponent(wanted.prefix)}`}, 'Show past owners'),
    ];
  if (wanted.order === 'waits') return ['No lock has waiters.'];
  if (wanted.node) return ['No actor of this node holds a lock or waits for one.'];
  return ['No lock is held. ', el('code', null, 'paxtor lock KEY -- COMMAND'), ' takes one.'];
}

function footnote(found) {
  if (wanted.order) {
    const what = wanted.order === 'waits' ? 'most contended' : 'longest held';
    if (found.cut) {
      return `The ${found.locks.length} ${what} of the first ${count(found.seen)} by key. Search to see others.`;
    }
    return (
      found.seen > found.locks.length &&
      `The ${found.locks.length} ${what} of ${plural(found.seen, 'lock')}.`
    );
  }
  const links = [
    wanted.after && el('a', {href: locksAddress(), 'data-focus': 'first'}, '« First page'),
    next &&
      el('a', {href: locksAddress({after: next}), 'data-focus': 'next'}, `Next ${pageSize} »`),
  ];
  return links.some(Boolean) && el('span', {class: 'pages'}, links);
}

function show(found) {
  occupy('locks', found.locks.length > 0 || isNarrowed());
  const foot = footnote(found);
  fill(
    find('#locks-body'),
    found.locks.length === 0
      ? el('p', {class: 'empty'}, emptyText())
      : table(columns, found.locks.map(lockRow)),
    foot && el('p', {class: 'hint'}, foot),
  );
}
