// The search: locks, singletons and saved state whose key has a prefix, a page at a time.

import {get, repeatWhenOld} from './api.js';
import {el, fill, find, keyLink, ownerCell, table} from './dom.js';
import {locksAddress} from './locks.js';
import {byteSize, count, jsonText, plural, searchAddress, singletonState} from './words.js';

const pageSize = 20;
/// The cluster may answer an empty page that has a next one, if many keys were just erased.
const emptyPagesSkipped = 10;

let wanted = null; // {prefix, after}; null: nobody searches

/// A line for the singleton of this key, and one for its lock.
function status({singleton, holder, shared_count: shared, waiting_count: waiting, state, saved}) {
  const has = kind => saved.some(one => one.kind === kind);
  const lines = [];
  if (singleton) {
    lines.push([
      singletonState(singleton.state),
      singleton.node !== null && [' on ', el('bdi', null, singleton.node)],
    ]);
  } else if (has('singleton')) {
    lines.push(el('span', {class: 'dim'}, 'not running'));
  }
  if (state !== 'free') {
    const by = shared > 1 ? `shared by ${count(shared)}` : ['held by ', ownerCell(holder)];
    lines.push([
      holder ? by : 'reserved',
      waiting > 0 && [', ', el('span', {class: 'wait-text'}, plural(waiting, 'waiter'))],
    ]);
  } else if (has('lock')) {
    lines.push(el('span', {class: 'dim'}, 'not held'));
  }
  return lines.map(line => el('div', null, line));
}

function row(found) {
  const {key, singleton, saved, state} = found;
  const type = singleton?.type ?? saved.find(one => one.type)?.type;
  const isLock = state !== 'free' || saved.some(one => one.kind === 'lock');
  const bytes = saved.reduce((sum, one) => sum + one.bytes, 0);
  return [
    [keyLink(key, `found/${jsonText(key)}`), el('span', {class: 'sub narrow'}, status(found))],
    [type && el('div', null, el('bdi', null, type)), isLock && el('span', {class: 'tag'}, 'lock')],
    status(found),
    saved.length > 0 ? byteSize(bytes) : el('span', {class: 'dim'}, '–'),
  ];
}

const columns = [
  {name: 'Key'},
  {name: 'Type', class: 'name-column'},
  {name: 'Status', class: 'wide'},
  {name: 'Saved', class: 'number'},
];

function show({prefix, after}, {keys, next}) {
  const link = (href, text) => el('a', {href, 'data-focus': `found/${text}`}, text);
  const nothing = prefix
    ? ['No lock, singleton or saved state has a key that begins with ', el('bdi', null, prefix), '.']
    : 'There are no locks, singletons or saved states.';
  fill(
    find('#found-body'),
    keys.length > 0
      ? table(columns, keys.map(row))
      : el('p', {class: 'empty'}, after || next ? 'This page has no keys.' : nothing),
    el(
      'p',
      {class: 'hint pages'},
      after && link(searchAddress(prefix), '« First page'),
      next && link(searchAddress(prefix, next), `Next ${pageSize} »`),
      keys.some(one => one.holder) && link(locksAddress({prefix}), 'Only the locks'),
      // A number has no prefix, and a key that nobody uses now may have a history.
      prefix && link(`#/key/${encodeURIComponent(prefix)}`, 'Open exactly this key'),
      link('#/', 'Close'),
    ),
  );
}

async function refresh() {
  const asked = wanted;
  if (!asked) return;
  try {
    let page = {keys: [], next: asked.after};
    for (let tries = 0; tries <= emptyPagesSkipped; ++tries) {
      page = await get('search', {prefix: asked.prefix, after: page.next, limit: pageSize});
      if (page.keys.length > 0 || !page.next) break;
    }
    if (asked === wanted) show(asked, page);
  } catch (error) {
    const problem = el('p', {class: 'empty bad-text'}, `The search has failed: ${error.message}`);
    if (asked === wanted) fill(find('#found-body'), problem);
    if (error.status !== 400) throw error;
  }
}

const poll = repeatWhenOld(refresh, 3000, '#found');

export const setOld = poll.setOld;

/// Shows the keys that the address asks for. `query`: its URLSearchParams, or null to end the search.
export function showSearch(query) {
  const next = query && {prefix: query.get('prefix') ?? '', after: query.get('after') ?? ''};
  if (JSON.stringify(next) === JSON.stringify(wanted)) return;
  wanted = next;
  find('#found').hidden = !wanted;
  const input = find('#search');
  if (document.activeElement !== input) input.value = wanted?.prefix ?? '';
  if (wanted) poll.now();
  else fill(find('#found-body'));
}
