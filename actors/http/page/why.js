// The sheet of one key: its singleton and host, its saved state and alarms, the holders and waiters of
// its lock, and who had it before.

import {get, repeat} from './api.js';
import {
  el,
  fact,
  fill,
  find,
  moment,
  now,
  openSheet,
  ownerCell,
  sheetHeader,
  since,
  typeLink,
} from './dom.js';
import {slowSection} from './slow.js';
import {slowRequests, typeByName} from './types.js';
import {valueView} from './value.js';
import {
  alarmText,
  byteSize,
  count,
  decoded,
  duration,
  keyPath,
  keyWord,
  measure,
  nodeEnding,
  ownerName,
  pastEnding,
  plural,
  shorten,
  singletonState,
  visible,
} from './words.js';

const anyNumber = 4096; // the `max_holders` of a shared lock

const sheet = find('#why');
const body = find('#why-body');
let typed = ''; // the key as one types it
let path = null; // the same, percent-encoded; null: the sheet is closed
let poll = null;
let drawn = null; // the path that the sheet shows now
let past = null; // its history, which is asked for anew only when the owner changes
let pastOf = '';

/// One sentence: what is the matter with this key.
function verdict(why) {
  const {holder, waiting_count: waiting} = why;
  const queue =
    waiting > 0
      ? `${plural(waiting, 'request is waiting', 'requests are waiting')} for it.`
      : 'It has no waiters.';
  if (!holder) {
    if (why.delayed_count) return ['Not held. ', queue];
    if (why.state === 'reserved') {
      return [
        'Free, but reserved for its first waiter, which also waits for another key or is about to get the lock. ',
        queue,
      ];
    }
    if (why.singleton) {
      const {state, node} = why.singleton;
      return [
        `This singleton is ${singletonState(state)}`,
        node !== null && [' on ', el('bdi', {class: 'strong'}, node)],
        '.',
      ];
    }
    if (why.saved.some(state => state.kind === 'singleton'))
      return ['This singleton is not running. The next message starts it.'];
    return ['Free. ', queue];
  }
  if (why.shared_count > 1) return [`Shared by ${count(why.shared_count)} holders. `, queue];
  return [
    'Held by ',
    el('bdi', {class: 'strong'}, shorten(ownerName(holder), 300)),
    ' on ',
    el('bdi', {class: 'strong'}, visible(holder.node ?? 'a node that has ended')),
    ...(holder.at ? [' for ', since(holder.at)] : []),
    '. ',
    queue,
  ];
}

/// What becomes of the lock if its holder's node is not heard of any more.
function outlook(holder) {
  if (!holder.session_open) {
    return (
      'Its node is lost. It is a strict lock: it stays held until there is proof that its owner has ended. ' +
      `If you know that it has ended: paxtor release --force ${holder.max_holders ? '--node NODE ' : ''}KEY.`
    );
  }
  if (holder.unreachable) {
    return (
      'Nobody can reach its owner, whose last handle was lost when a connection was reset. ' +
      'To free the lock, restart its node, or the peer that its log names.'
    );
  }
  if (holder.ownership === 'strict')
    return 'The lock does not expire: only proof that its owner has ended frees it.';
  const silent = holder.silent_ms ?? 0;
  const due = holder.release_due_in_ms;
  if (due === null || due === undefined) return null;
  return silent > 1500
    ? `Its node has been silent for ${duration(silent)}. Without a renewal, the lock is freed in ${duration(due)}.`
    : `Its node renewed its lease ${silent < 1000 ? 'just now' : `${duration(silent)} ago`}. Without another renewal ` +
        `the lock would be free in ${duration(due)}.`;
}

function holderFacts(holder) {
  const from = holder.taken_from;
  return el(
    'section',
    null,
    el('h3', null, 'Holder'),
    el(
      'dl',
      null,
      holder.note && fact('Note', el('bdi', {class: 'note'}, visible(holder.note))),
      fact('Where', `actor ${holder.actor} of node `, el('bdi', null, visible(holder.node ?? '–'))),
      holder.at && fact('Since', moment(holder.at), ' (', since(holder.at), ')'),
      fact(
        'Token',
        el(
          'span',
          {title: 'The fencing token grows with every owner: store it with your writes'},
          String(holder.token),
        ),
      ),
      from &&
        fact(
          'Taken over',
          'from node ',
          el('bdi', null, visible(from.node)),
          `, which ${nodeEnding(from.reason)}`,
        ),
      fact('Lease', outlook(holder) ?? 'not known'),
    ),
  );
}

function sharedHolders({shared_by: holders, shared_count: all}) {
  const item = holder =>
    el(
      'li',
      {value: String(holder.slot)},
      ownerCell(holder),
      holder.at && [' for ', since(holder.at)],
      `, token ${holder.token}`,
      holder.max_holders < anyNumber && `, one of at most ${count(holder.max_holders)}`,
      (holder.ownership === 'strict' || holder.silent_ms > 1500) &&
        el('p', {class: 'hint'}, outlook(holder)),
    );
  return el(
    'section',
    null,
    el('h3', null, `Holders, by slot (${count(all)})`),
    el('ol', {class: 'waiters holders'}, [...holders].sort((a, b) => a.slot - b.slot).map(item)),
    all > holders.length && el('p', {class: 'hint'}, `and ${count(all - holders.length)} more`),
  );
}

function queue(why) {
  const more = why.waiting_count - why.waiting.length;
  return (
    why.waiting_count > 0 &&
    el(
      'section',
      null,
      el('h3', null, `Waiting, in this order (${count(why.waiting_count)})`),
      el(
        'ol',
        {class: 'waiters'},
        why.waiting.map(one => el('li', null, ownerCell(one), one.at && [' for ', since(one.at)])),
      ),
      more > 0 && el('p', {class: 'hint'}, `and ${count(more)} more`),
    )
  );
}

/// Only the busiest keys of a type have a known rate.
function requestRate({name, type}) {
  const busy = typeByName(type)?.now?.busiest.find(({key}) => keyWord(key) === keyWord(name));
  return busy && fact('Requests', `${measure(busy.requests_per_second)}/s`);
}

function singleton(one) {
  return (
    one &&
    el(
      'section',
      null,
      el('h3', null, 'Singleton'),
      el(
        'dl',
        null,
        fact(
          'Host',
          one.node === null
            ? `${singletonState(one.state)}, on no node`
            : [`${singletonState(one.state)} on `, el('bdi', null, visible(one.node))],
          one.node !== null && one.at && [' for ', since(one.at)],
        ),
        one.problem && fact('Problem', el('bdi', null, visible(one.problem))),
        one.retry_in_ms > 0 && fact('Next try', `in ${Math.ceil(one.retry_in_ms / 1000)} s`),
        one.settings?.always_on && fact('Policy', 'always on'),
        one.note && fact('Note', el('bdi', {class: 'note'}, visible(one.note))),
        fact('Type', typeLink(one.type, 'type')),
        requestRate(one),
        one.restarts > 0 &&
          fact('Restarted', plural(one.restarts, 'time in a row', 'times in a row')),
        one.failed_with && fact('Failed with', el('bdi', null, visible(one.failed_with))),
        one.failed_handlers &&
          fact(
            'Failed handlers',
            `${one.failed_handlers.count}, the last `,
            since(one.failed_handlers.at),
            ' ago, for ',
            el('bdi', {class: 'bad-text'}, visible(one.failed_handlers.last)),
          ),
        one.unreachable && fact('Unreachable', el('bdi', null, visible(one.unreachable))),
        fact('Used by', plural(one.watcher_count, 'node')),
      ),
    )
  );
}

function savedState(state) {
  return el(
    'section',
    null,
    el('h3', null, `Saved state of the ${state.kind}`),
    el(
      'dl',
      null,
      fact('Size', byteSize(state.bytes), state.near_limit && ', over 80 % of its limit'),
      fact('Version', String(state.version), state.at && [', saved ', since(state.at), ' ago']),
      state.type && fact('Type', typeLink(state.type, 'saved-type'), `, schema ${state.schema}`),
      state.alarm && fact('Alarm', moment(state.alarm), ` (${alarmText(state, now())})`),
      state.wake_at &&
        fact(
          'Next named alarm or message',
          moment(state.wake_at),
          ` (${alarmText({...state, alarm: state.wake_at}, now())})`,
        ),
      state.problem && fact('Problem', el('bdi', {class: 'bad-text'}, state.problem)),
      state.tag && fact('Tag', el('bdi', null, visible(state.tag))),
      state.stuck && fact('Stuck', el('bdi', {class: 'bad-text'}, visible(state.stuck))),
      state.receipts > 0 && fact('Remembers', plural(state.receipts, 'idempotency key')),
    ),
    valueView(path, state.kind, state.version),
  );
}

function pastRow(one) {
  const lasted = one.from && one.to ? new Date(one.to) - new Date(one.from) : null;
  return el(
    'tr',
    null,
    el(
      'th',
      {scope: 'row'},
      ownerCell(one),
      one.as === 'singleton' && [' ', el('span', {class: 'tag'}, 'singleton')],
    ),
    el('td', {class: 'time'}, moment(one.from)),
    el(
      'td',
      {class: 'time'},
      one.to ? (lasted === null ? '–' : duration(lasted)) : since(one.from, '–'),
    ),
    el(
      'td',
      {title: one.detail ? visible(one.detail) : null},
      one.to ? pastEnding(one) : 'not yet',
    ),
  );
}

function history(told) {
  if (!told) return null;
  const heading = text =>
    el('th', {scope: 'col', class: ['From', 'For'].includes(text) && 'time'}, text);
  const known = told.known_since && [
    ' Known since ',
    moment(told.known_since),
    ' (',
    since(told.known_since),
    ').',
  ];
  return el(
    'section',
    null,
    el('h3', null, 'History'),
    told.owners.length > 0
      ? el(
          'div',
          {class: 'scrolls', tabindex: 0, role: 'region', 'aria-label': 'Past owners'},
          el(
            'table',
            null,
            el('thead', null, el('tr', null, ['Owner', 'From', 'For', 'Ended'].map(heading))),
            el('tbody', null, told.owners.map(pastRow)),
          ),
        )
      : el('p', {class: 'empty'}, 'No owner is recorded.'),
    el('p', {class: 'hint'}, told.more && 'Earlier owners are not shown.', known),
  );
}

async function refresh() {
  if (path === null) return;
  const asked = path;
  const why = await get(`why?key=${asked}`);
  const tokens = why.shared_by?.map(holder => holder.token) ?? why.holder?.token;
  const owner = `${asked} ${tokens} ${why.singleton?.token}`;
  if (owner !== pastOf) {
    // What this is for is seen before the history has come.
    if (drawn !== asked) show(why, null, asked);
    past = await get(`history?key=${asked}`).catch(() => null);
    pastOf = past ? owner : '';
  }
  if (asked === path) show(why, past, asked);
}

function show(why, told, asked) {
  if (asked !== path) return;
  drawn = asked;
  fill(
    body,
    sheetHeader(sheet, keyWord(why.key)),
    el('p', {class: 'verdict'}, verdict(why)),
    // Each part keeps its place, so that a value that is shown stays when another part comes or goes.
    el(
      'div',
      null,
      why.delayed_count > 0 &&
        el(
          'p',
          {class: 'hint'},
          `Lock delays of dead holders: ${count(why.delayed_count)}. The first ends in about ${duration(why.delay_left_ms)}.`,
        ),
      why.shared_by ? sharedHolders(why) : why.holder && holderFacts(why.holder),
      queue(why),
      singleton(why.singleton),
      slowSection(slowRequests().filter(({key}) => keyWord(key) === keyWord(why.key)), 'slow-key'),
    ),
    el('div', null, why.saved.map(savedState)),
    history(told),
  );
}

function failed(error) {
  if (!error || path === null) return;
  const told = el(
    'span',
    {class: 'bad-text', role: 'alert'},
    `Cannot load this key: ${error.message}`,
  );
  if (drawn === path) fill(body.querySelector('.verdict'), told);
  else fill(body, sheetHeader(sheet, typed), el('p', {class: 'verdict'}, told));
}

/// Opens the sheet of a key, or closes it with null. `word`: percent-encoded, as in the address.
export function showWhy(word) {
  const next = word === null ? null : encodeURIComponent(decoded(word));
  if (next === path) return;
  path = next;
  if (word === null) {
    if (sheet.open) sheet.close();
    return;
  }
  typed = decoded(word);
  drawn = null;
  fill(body, sheetHeader(sheet, typed), el('p', {class: 'empty loading'}, 'Loading …'));
  openSheet(sheet);
  if (poll) poll.now();
  else poll = repeat(refresh, 2000, failed);
}

/// Something happened to a key: asks anew if the sheet is of it.
export function whyChanged(key) {
  if (path !== null && keyPath(key) === path) poll.now();
}
