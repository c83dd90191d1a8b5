// The table of locks: found by prefix, a page at a time, or those held longest and waited for most.

import {get} from './api.js';
import {el, fill, find, keyLink, ownerCell, since} from './dom.js';
import {count, jsonText, plural, visible} from './words.js';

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
  const search = find('#locks-search');
  if (document.activeElement !== search && search.value !== now.prefix) search.value = now.prefix;
  showTools();
  return changed;
}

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
    wanted.node &&
      el(
        'a',
        {
          class: 'filter',
          href: locksAddress({node: ''}),
          'data-focus': 'node',
          title: 'Show the locks of all nodes',
        },
        'only node ',
        el('bdi', null, visible(wanted.node)),
        ' ✕',
      ),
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
  return el(
    'tr',
    null,
    el(
      'th',
      {scope: 'row'},
      keyLink(lock.key, `lock/${jsonText(lock.key)}`),
      el('span', {class: 'sub narrow'}, holder.cloneNode(true)),
    ),
    el('td', {class: 'wide'}, holder),
    el('td', {class: 'time'}, lock.holder ? since(lock.holder.at) : '–'),
    el('td', {class: 'waiting'}, queue(lock)),
  );
}

function emptyText() {
  if (wanted.prefix)
    return [
      'No held lock has the prefix ',
      el('bdi', null, visible(wanted.prefix)),
      '. ',
      el('a', {href: `#/lock/${encodeURIComponent(wanted.prefix)}`}, 'Show past owners'),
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
  const body = find('#locks-body');
  body.classList.remove('loading');
  const heading = (text, kind = null) => el('th', {scope: 'col', class: kind}, text);
  const foot = footnote(found);
  fill(
    body,
    found.locks.length === 0
      ? el('p', {class: 'empty'}, emptyText())
      : el(
          'table',
          null,
          el(
            'thead',
            null,
            el(
              'tr',
              null,
              heading('Lock'),
              heading('Held by', 'wide'),
              heading('For', 'time'),
              heading('Waiting', 'waiting'),
            ),
          ),
          el('tbody', null, found.locks.map(lockRow)),
        ),
    foot && el('p', {class: 'hint'}, foot),
  );
}

/// `/` finds, arrows move through the rows, Enter follows the link as everywhere.
export function lockKeys(event) {
  const search = find('#locks-search');
  const typing = event.target.closest?.('input, textarea, select');
  if (event.key === '/' && !typing && !event.ctrlKey && !event.metaKey && !event.altKey) {
    event.preventDefault();
    search.focus();
    search.select();
    return;
  }
  if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return;
  const links = [...find('#locks-body').querySelectorAll('th .key')];
  const at = links.indexOf(document.activeElement);
  if (at < 0 && document.activeElement !== search) return;
  event.preventDefault();
  const to = event.key === 'ArrowDown' ? Math.min(at + 1, links.length - 1) : at - 1;
  (links[to] ?? search).focus();
}
