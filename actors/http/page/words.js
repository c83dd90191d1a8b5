// Values and events as people read them. Pure: no DOM, no clock but the one that is given.

/// 12345 as "12,345". Not by Intl.NumberFormat: the first one costs the page 30 to 70 ms.
export const count = value => String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ',');

/// "1 lock", "12 locks".
export const plural = (value, one, many = `${one}s`) =>
  `${count(value)} ${value === 1 ? one : many}`;

/// A rate or a ratio with at most three digits that matter: "0.25", "4.8", "1,204".
export function measure(value) {
  if (value === 0 || value >= 100) return count(value);
  return String(Number(value.toPrecision(value >= 10 ? 3 : 2)));
}

/// A share of at most all, as "0.4 %" or "62 %".
export function percent(part, all) {
  const share = part >= all ? 100 : (100 * part) / all;
  return `${share >= 1 ? count(share) : Number(share.toPrecision(1))} %`;
}

/// Bytes as "812 bytes", "3.2 KiB", "256 MiB".
export function byteSize(bytes) {
  const power = [3, 2, 1].find(exponent => bytes >= 1024 ** exponent);
  if (!power) return plural(bytes, 'byte');
  return `${Math.floor((bytes * 10) / 1024 ** power) / 10} ${['KiB', 'MiB', 'GiB'][power - 1]}`;
}

const units = [
  ['day', 86400000, ' day', ' days'],
  ['hour', 3600000, ' h'],
  ['minute', 60000, ' min'],
  ['second', 1000, ' s'],
];

/// Milliseconds as "0.4 ms", "12 ms", "3.2 s", "4 min 12 s", "2 days 3 h": two units at most.
export function duration(ms) {
  const value = Math.max(0, ms);
  if (value < 1) return `${measure(value)} ms`;
  if (value < 1000) return `${measure(Math.min(999, value))} ms`;
  if (value < 10000) return `${(Math.floor(value / 100) / 10).toFixed(1)} s`;
  const whole = Math.floor(value / 1000) * 1000;
  const first = units.findIndex(([, size]) => whole >= size);
  const [, size, one, many = one] = units[first];
  const big = Math.floor(whole / size);
  const text = `${count(big)}${big === 1 ? one : many}`;
  const next = units[first + 1];
  const small = next ? Math.floor((whole % size) / next[1]) : 0;
  return small > 0 ? `${text} ${small}${next[2]}` : text;
}

const pad = (value, width = 2) => String(value).padStart(width, '0');

/// The time of day where the reader is: "14:03:11".
export const clockTime = date =>
  `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}`;

const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/// As short as it says all: "14:03:11" today, else "17 Dec 14:03", with the year if it is not this one.
export function momentText(date, today) {
  if (date.toDateString() === today.toDateString()) return clockTime(date);
  const year = date.getFullYear() === today.getFullYear() ? '' : ` ${date.getFullYear()}`;
  return `${date.getDate()} ${months[date.getMonth()]}${year} ${clockTime(date).slice(0, 5)}`;
}

/// All of a moment, for a tooltip: "2026-12-18 14:03:11.042 here, 13:03:11 UTC".
export function exactTime(date) {
  const day = `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())}`;
  const local = `${day} ${clockTime(date)}.${pad(date.getMilliseconds(), 3)}`;
  return date.getTimezoneOffset() === 0
    ? `${local} UTC`
    : `${local} here, ${date.toISOString().slice(11, 19)} UTC`;
}

/// 1e-7 as "0.0000001": with an exponent a word is text.
function plainNumber(value) {
  const [, sign, whole, part = '', exponent] =
    /^(-?)(\d+)(?:\.(\d+))?e([+-]\d+)$/.exec(String(value)) ?? [];
  if (exponent === undefined) return String(value);
  const digits = whole + part;
  const point = whole.length + Number(exponent);
  return point > 0
    ? sign + digits.padEnd(point, '0')
    : `${sign}0.${'0'.repeat(-point)}${digits}`;
}

/// JSON as text, also of integers that are too large for a double (see parseJson).
export function jsonText(value) {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value === 'number') return plainNumber(value);
  if (Array.isArray(value)) return `[${value.map(jsonText).join(',')}]`;
  if (value && typeof value === 'object') {
    return `{${Object.keys(value)
      .map(name => `${JSON.stringify(name)}:${jsonText(value[name])}`)
      .join(',')}}`;
  }
  return JSON.stringify(value);
}

/// The same, with a line for each member.
export function indentedJson(value, indent = '') {
  if (!value || typeof value !== 'object') return jsonText(value);
  const inner = `${indent}  `;
  const isArray = Array.isArray(value);
  const lines = Object.entries(value).map(
    ([name, member]) =>
      `${inner}${isArray ? '' : `${JSON.stringify(name)}: `}${indentedJson(member, inner)}`,
  );
  const [open, close] = isArray ? '[]' : '{}';
  return lines.length === 0 ? open + close : `${open}\n${lines.join(',\n')}\n${indent}${close}`;
}

/// As JSON.parse, but an integer that a double cannot hold becomes a BigInt: keys are compared digit
/// for digit.
export function parseJson(text) {
  if (!/[[:,]-?\d{16,}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (name, value, context) =>
    typeof value === 'number' &&
    !Number.isSafeInteger(value) &&
    /^-?\d+$/.test(context?.source ?? '')
      ? BigInt(context.source)
      : value,
  );
}

/// A key as one types it on the command line, where a word is text unless it looks like JSON.
export function keyWord(key) {
  if (typeof key !== 'string') return jsonText(key);
  // Blanks at an end would be cut off; a path loses "." and "..".
  const isTakenOtherwise =
    /^([{["]|$)|^-?\d+(\.\d+)?$|^(true|false|null|\.\.?)$|^\s|\s$|\0/.test(key);
  return isTakenOtherwise ? JSON.stringify(key) : key;
}

/// A key as a part of a path.
export const keyPath = key => encodeURIComponent(keyWord(key).toWellFormed?.() ?? keyWord(key));

/// A word of the address, which people may have typed.
export function decoded(word) {
  try {
    return decodeURIComponent(word);
  } catch {
    return word;
  }
}

/// The address of a page of the search.
export const searchAddress = (prefix, after = '') =>
  `#/search?${new URLSearchParams(after ? {prefix, after} : {prefix})}`;

// What would change the order of the characters around it, or is not seen at all.
const unseen =
  /[\u0000-\u001f\u007f-\u009f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/// Text of a user with what is not seen made visible: a line feed is "‹U+000A›".
export const visible = text =>
  text.replace(
    unseen,
    found => `‹U+${found.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}›`,
  );

/// The first and last characters of a long text, with "…" between. Never cuts an emoji in two.
export function shorten(text, most = 120) {
  if (text.length <= most) return text;
  const characters = [...text.slice(0, most), '…', ...text.slice(-most)];
  const split = characters.indexOf('…');
  const head = characters.slice(0, Math.ceil((Math.min(split, most) * 2) / 3));
  const tail = characters.slice(split + 1).slice(-Math.floor(most / 3));
  return `${head.join('')}…${tail.join('')}`;
}

/// An owner as its own note, or else by number.
export const ownerName = owner => (owner.note ? visible(owner.note) : `actor ${owner.actor}`);

/// Commands like `paxtor lock` make up their node's name: "lock-db1-5694-ea347e".
/// Six digits are a process id, as in a program's default name on the host "web-1".
export const isMadeUp = node => /-\d+-(?!\d{6})[0-9a-f]{6}(@.+)?$/.test(node ?? '');

// --- What the cluster says, in plain sentences. A sentence is a list of parts: texts, {key}, {owner}
// and {node}; dom.js makes elements of them, `spoken` one string.

const endings = {
  exited: 'it exited',
  left: 'its node left the cluster',
  expired: 'its lease expired',
  process_died: 'its process died',
  store_reopened: 'its node was restarted',
  forced: 'an operator released it',
};

/// Why an owner does not own any more.
export const ending = reason => endings[reason] ?? String(reason).replaceAll('_', ' ');

/// How a past owner ended. `paxtor lock --once` says that itself.
export const pastEnding = ({reason, detail}) =>
  reason === 'exited' && /^(ran|skipped|failed) '/.test(detail ?? '')
    ? `it ${visible(detail)}`
    : ending(reason);

const nodeEndings = {
  left: 'left the cluster',
  expired: 'is gone: its lease expired',
  process_died: 'is gone: its process died',
  store_reopened: 'was restarted',
  forced: 'was declared gone by an operator',
};

export const nodeEnding = reason => nodeEndings[reason] ?? `is gone: ${ending(reason)}`;

/// Nothing to worry about.
export const inGoodOrder = reason => reason === 'exited' || reason === 'left';

const after = (ms, text) =>
  ms !== null && ms !== undefined && ms >= 100 ? ` ${text} ${duration(ms)}` : '';

const sentences = {
  lock_granted: e => [{owner: e}, ' got ', {key: e.key}, after(e.waited_ms, 'after waiting')],
  lock_freed: e =>
    inGoodOrder(e.reason)
      ? [{owner: e}, ' released ', {key: e.key}, after(e.lasted_ms, 'after')]
      : [{owner: e}, ' lost ', {key: e.key}, after(e.lasted_ms, 'after'), `: ${ending(e.reason)}`],
  singleton_started: e => [{key: e.key}, ' runs on ', {node: e.node}],
  singleton_ended: e => [{key: e.key}, ' ended on ', {node: e.node}, `: ${ending(e.reason)}`],
  singleton_start_failed: e => [{key: e.key}, ' could not be started on ', {node: e.node}],
  singleton_quarantined: e => [{key: e.key}, ' is quarantined after the end of ', {node: e.node}],
  message_order: e => [
    {key: e.key},
    e.detail?.startsWith('report that ')
      ? `: ${visible(e.detail.slice('report that '.length))}`
      : `: an operator asked to ${visible(e.detail ?? '')}`,
  ],
  node_joined: e => [{node: e.node}, ' joined'],
  node_ended: e => [{node: e.node}, ` ${nodeEnding(e.reason)}`],
  leader_elected: e => [{node: e.node}, ' is the new leader'],
  voters_changed: e => [`The voters are now ${visible(e.detail ?? 'others')}`],
  operator_call: e => [`Operator ${visible(e.note ?? '')} asked to ${visible(e.detail ?? '')}`],
  operator_call_refused: e => [{node: e.node},
    `${e.note ? ` with the certificate ${visible(e.note)}` : ''} is no operator, and may not ${visible(e.detail ?? '')}`],
};

export const sentence = event =>
  sentences[event.event]?.(event) ?? [String(event.event).replaceAll('_', ' ')];

/// The state of a singleton in words.
export const singletonState = state =>
  state === 'waiting' ? 'waiting for a host' : String(state).replaceAll('_', ' ');

/// How an event is marked: got, free, lost, lead, or node for one that came or left in good order.
export function mark(event) {
  if (event.event === 'lock_granted' || event.event === 'singleton_started') return 'got';
  if (event.event === 'leader_elected' || event.event === 'voters_changed') return 'lead';
  if (['operator_call', 'message_order'].includes(event.event)) return 'lead';
  if (event.event === 'operator_call_refused') return 'lost';
  if (['singleton_start_failed', 'singleton_quarantined'].includes(event.event)) return 'lost';
  if (event.reason && !inGoodOrder(event.reason)) return 'lost';
  return event.event.startsWith('node_') ? 'node' : 'free';
}

/// Not one of the locks, which may change thousands of times a second.
export const isRare = event => !String(event.event).startsWith('lock_');

/// Each `paxtor lock` joins as a node with a name that it made up, and leaves: its lock says enough.
export const isPassing = event =>
  (event.event === 'node_joined' || (event.event === 'node_ended' && event.reason === 'left')) &&
  isMadeUp(event.node);

export const spoken = parts =>
  parts
    .map(part => {
      if (typeof part === 'string') return part;
      if ('key' in part) return shorten(visible(keyWord(part.key)), 60);
      if ('node' in part) return visible(part.node ?? 'a node');
      return `${shorten(ownerName(part.owner), 60)} on ${visible(part.owner.node ?? 'a node')}`;
    })
    .join('');

/// The first of the leader's warnings about hosts, as sentences.
export function hostWarnings(counts) {
  const most = 2;
  const all = counts.host_warnings ?? [];
  const sentences = all.slice(0, most).map(text => `${visible(text).replace(/^n/, 'N')}. `);
  return all.length > most ? [...sentences, 'paxtor status has more warnings about hosts. '] : sentences;
}

/// The state of the cluster in one sentence, and how serious it is: "good", "warn" or "bad".
export function summary(voters, leader) {
  if (voters.length === 0) return {level: 'warn', text: 'The voters are not known yet.'};
  const up = voters.filter(voter => voter.alive).length;
  const needed = Math.floor(voters.length / 2) + 1;
  const missing = voters.filter(voter => !voter.alive).map(voter => visible(voter.node));
  if (!leader) {
    return {
      level: 'bad',
      text: 'There is no leader: nothing is granted until one is elected.',
    };
  }
  const spare = up - needed;
  if (missing.length === 0) {
    const bears =
      spare > 0
        ? `The cluster can lose ${spare} of them and stay available.`
        : 'If it stops, nothing is granted until it is back.';
    return {
      level: 'good',
      text:
        voters.length === 1
          ? `The only voter is up. ${bears}`
          : `All ${voters.length} voters are up. ${bears}`,
    };
  }
  const who =
    missing.length === 1
      ? `The voter ${missing[0]} is down.`
      : `The voters ${missing.join(', ')} are down.`;
  return spare > 0
    ? {level: 'warn', text: `${who} The cluster can lose ${spare} more.`}
    : {level: 'warn', text: `${who} If one more is lost, nothing is granted until it is back.`};
}

/// "9,998 locks are held, 12 requests are waiting."
export const lockAmounts = counts =>
  `${plural(counts.locks, 'lock is', 'locks are')} held, ` +
  `${plural(counts.waiters, 'request is waiting', 'requests are waiting')}.`;

/// "120 singletons are active, 5,000 keys have saved state."
export const singletonAmounts = (active, states) =>
  `${plural(active, 'singleton is', 'singletons are')} active, ` +
  `${plural(states, 'key has', 'keys have')} saved state.`;

/// When the first of a saved state's alarms is due; null if it has none.
export const firstAlarm = state => [state.alarm, state.wake_at].filter(Boolean).sort()[0] ?? null;

/// True if an alarm is later than a start or a fail-over can explain. `now`: ms since 1970.
export const isOverdue = (alarm, now) => Boolean(alarm) && now - new Date(alarm) > 10000;

/// "in 4 min 12 s", "overdue by 2 min": when the alarm of a saved state rings.
export function alarmText({alarm, stopped}, now) {
  if (stopped) return 'stopped: it waits for a message';
  const left = new Date(alarm) - now;
  if (left > 0) return `in ${duration(left)}`;
  return isOverdue(alarm, now) ? `overdue by ${duration(-left)}` : 'due';
}
