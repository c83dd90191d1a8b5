// Whether there is a cluster at all, in a sentence or an alarm; and its nodes: who leads, who votes, who
// is silent and for how long.

import {el, fill, find, keyLink, since, typeLink} from './dom.js';
import {locksAddress} from './locks.js';
import {
  count,
  duration,
  hostWarnings,
  inGoodOrder,
  isMadeUp,
  lockAmounts,
  nodeEnding,
  plural,
  searchAddress,
  singletonAmounts,
  summary,
  visible,
} from './words.js';

let title = 'Paxtor';
let lastGood = null; // when the cluster last answered
let counts = null;

/// The counts that the cluster told last; null before its first answer.
export const lastCounts = () => counts;

const countListeners = [];

/// A panel that shows one of these counts is redrawn with the headline, so that the two agree.
export function onCounts(listener) {
  countListeners.push(listener);
}

let latest = null; // the answer of /api/v1/members
let activity = null; // see showActivity

/// The names of the voters and standbys.
export const keepersOfLog = () => (latest ? [...latest.voters, ...latest.standbys] : []).map(one => one.node);

/// The singletons that run on a node. `running`: by node, what the hosts have told the table of types.
/// That table is refreshed at other moments than the leader's count, so the page prefers its numbers.
export const singletonsOn = (member, running) =>
  member?.open ? (running?.get(member.node) ?? member.singletons) : 0;

const farClock = 5000; // ms, as in `paxtor status`

/// The warning about nodes whose time of day is far from the leader's; null if there are none.
export function clockWarning(members) {
  const far = members.filter(member => Math.abs(member.clock_offset_ms ?? 0) > farClock);
  if (far.length === 0) return null;
  const named = far.slice(0, 5).map(({node, clock_offset_ms: offset}) => {
    return `${visible(node)} is ${duration(Math.abs(offset))} ${offset > 0 ? 'ahead' : 'behind'}`;
  });
  const more = far.length > named.length ? `, and ${count(far.length - named.length)} more` : '';
  return `Clocks differ from the leader's: ${named.join(', ')}${more}. Correct the wrong ones, because alarms and fencing tokens depend on them.`;
}

const floorWarning =
  'This restored cluster grants nothing, because its fencing tokens could repeat: see paxtor status.';

const mostFailingNamed = 3;

function failures(failing) {
  const more = failing.length - mostFailingNamed;
  return [
    failing
      .slice(0, mostFailingNamed)
      .map(({type, text}) => [typeLink(type, `failing/${type}`), ` ${text}. `]),
    more > 0 && `${plural(more, 'more type fails', 'more types fail')} often. `,
  ];
}

function stalls(stalled) {
  return [
    stalled
      .slice(0, mostFailingNamed)
      .map(({key, seconds, in_handler: inHandler, in_child: inChild}, at) => [
        keyLink(key, `stalled/${at}`),
        ` is stalled for ${seconds} s${inHandler ? ' in a handler' : ''}${inChild ? ' in a child' : ''}. `,
      ]),
    stalled.length > mostFailingNamed && 'More keys are stalled. ',
  ];
}

function showHeadline() {
  const leader = latest.voters.find(voter => voter.leads)?.node;
  const {level, text} = summary(latest.voters, leader);
  const failing = activity?.failing ?? [];
  const stalled = activity?.stalled ?? [];
  const hosts = hostWarnings(counts);
  const hasTrouble = failing.length + stalled.length + hosts.length > 0;
  find('#summary').dataset.level = level === 'good' && hasTrouble ? 'warn' : level;
  fill(
    find('#verdict'),
    hosts,
    stalls(stalled),
    failures(failing),
    leader && [el('bdi', {class: 'strong'}, visible(leader)), ' leads. '],
    text,
  );
  const active = latest.more
    ? counts.names
    : latest.members.reduce((sum, member) => sum + singletonsOn(member, activity?.running), 0);
  const hasSingletons = active + counts.names + counts.states > 0;
  const hasLocks = counts.locks + counts.waiters > 0;
  const order = counts.waiters > 0 ? 'waits' : '';
  fill(
    find('#amounts'),
    hasSingletons && [el('a', {href: searchAddress('')}, singletonAmounts(active, counts.states)), ' '],
    hasLocks && el('a', {href: locksAddress({order})}, lockAmounts(counts)),
    !hasSingletons && !hasLocks && 'No singleton is active, and no lock is held.',
  );
}

/// `news`: {failing, stalled, running}, see types.js; null while the hosts' numbers are not known.
export function showActivity(news) {
  activity = news;
  if (!latest) return;
  showHeadline();
  showNodes();
}

/// `told`, `members`: the answers of /api/v1/cluster and members.
export function showCluster(told, members) {
  lastGood = Date.now();
  ({counts} = told);
  latest = members;
  showHeadline();
  showNodes();
  for (const listener of countListeners) listener();
  const warnings = [
    members.needs_token_floor_above && floorWarning,
    clockWarning(members.members),
  ];
  fill(find('#warnings'), warnings.filter(Boolean).join(' ') || null);
  fill(
    find('#cluster-name'),
    `${visible(told.cluster ?? '')}, seen from node `,
    el('bdi', null, visible(told.node ?? '')),
  );
  title = `${visible(told.cluster ?? '')} · Paxtor`;
}

const alarms = {
  gone: {
    level: 'bad',
    title: 'This node does not answer',
    text: 'Its process has ended, or you cannot reach it over the network. The cluster may be healthy: try another node.',
  },
  lost: {
    level: 'bad',
    title: 'This node has lost the cluster',
    text: 'It cannot reach a leader with a quorum. Its data is stale, and it stops its lock owners and singletons before others take over.',
  },
  without: {
    level: 'bad',
    title: 'This node has no cluster',
    text: 'It has not joined yet, or has lost contact: it cannot reach a leader with a quorum.',
  },
  waiting: {
    level: 'warn',
    title: 'The cluster is not answering',
    text: 'Its voters may be electing a new leader, which takes a few seconds.',
  },
};

function kindOf(error) {
  if (error.status === 0) return 'gone';
  if (!error.path.startsWith('readyz')) return 'waiting';
  return lastGood === null ? 'without' : 'lost';
}

/// Says over everything that this page shows the past, and why. `error`: null if it does not.
export function showAlarm(error) {
  document.body.classList.toggle('stale', Boolean(error));
  const what = error && alarms[kindOf(error)];
  document.title = what ? `✕ ${what.title}` : title;
  const alarm = find('#alarm');
  alarm.dataset.level = what?.level ?? '';
  fill(
    alarm,
    what && [
      el('strong', null, what.title),
      el(
        'p',
        null,
        what.text,
        lastGood !== null && [
          ' This data is from ',
          since(new Date(lastGood).toISOString()),
          ' ago.',
        ],
      ),
      error.status > 0 && el('p', {class: 'detail'}, error.message),
    ],
  );
}

// --- The table of nodes

/// One row for each node, those first that matter most: {name, leads, votes, standby, alive, silent,
/// due, behind, member}. `member` is null for a voter whose node is not in the cluster.
export function rows({members, voters, standbys}) {
  const left = new Map([...voters, ...standbys].map(voter => [voter.node, voter]));
  const result = members.map(member => {
    const voter = member.open ? left.get(member.node) : undefined;
    if (voter) left.delete(member.node);
    return row(member.node, member, voter, standbys);
  });
  for (const voter of left.values()) result.push(row(voter.node, null, voter, standbys));
  const rank = one => (one.leads ? 0 : one.votes ? 1 : one.standby ? 2 : one.alive ? 4 : 3);
  return result.sort(
    (a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, 'en', {numeric: true}),
  );
}

function row(name, member, voter, standbys) {
  const standby = voter !== undefined && standbys.includes(voter);
  return {
    name,
    member,
    standby,
    votes: voter !== undefined && !standby,
    leads: voter?.leads ?? false,
    alive: member ? member.open && (voter?.alive ?? true) : false,
    silent: member?.silent_ms ?? voter?.silent_ms ?? null,
    due: member?.release_due_in_ms ?? null,
    behind: voter?.behind ?? null,
    address: member?.endpoint || voter?.address || '',
  };
}

const shownAtFirst = 12;
const worrying = 1500; // ms of silence: a node says something several times a second
let all = false;

const tag = (kind, text, title = null) => el('span', {class: `tag ${kind}`, title}, text);

function tags(one) {
  return [
    one.leads && tag('lead', 'leader', 'It orders all requests and grants the locks'),
    one.votes && !one.leads && tag('vote', 'voter', 'It has a copy of the log and a vote'),
    one.standby && tag('vote', 'standby', 'It follows the log, and may become a voter'),
    one.member?.drained && tag('warn', 'drained', 'It accepts no new singletons, so that it can be stopped'),
    one.member &&
      !one.member.open &&
      tag(
        'bad',
        'lost',
        'Its lease expired. Its strict locks stay held until there is proof that it has ended',
      ),
  ];
}

/// How far a voter is behind; others have no log.
function lag(one) {
  if (one.behind === null) return one.votes && !one.alive ? 'log not known' : null;
  return one.behind === 0
    ? 'log up to date'
    : `${plural(one.behind, 'log entry', 'log entries')} behind`;
}

/// How long a node may stay silent until what it has is given away: full when it was just heard.
function lease(one) {
  if (!one.alive && one.due === null) {
    return el(
      'span',
      {class: 'bad-text'},
      one.silent === null ? 'down' : `silent for ${duration(one.silent)}`,
    );
  }
  const silent = one.silent ?? 0;
  const heard = silent < 1000 ? 'just now' : `${duration(silent)} ago`;
  if (one.due === null) return el('span', null, heard);
  const share = one.due / Math.max(1, one.due + silent);
  const told = `Without a renewal, its locks and singletons are freed in ${duration(one.due)}`;
  const level = share < 0.35 ? 'bad' : share < 0.65 ? 'warn' : 'good';
  const bar = el(
    'span',
    {
      class: `bar ${level}`,
      role: 'meter',
      'aria-label': 'Lease left',
      'aria-valuemin': 0,
      'aria-valuemax': 100,
      'aria-valuenow': Math.round(share * 100),
      'aria-valuetext': told,
      title: told,
    },
    el(
      'svg',
      {'aria-hidden': true},
      el('rect', {width: `${Math.round(share * 100)}%`, height: '100%'}),
    ),
  );
  return [bar, el('span', {class: 'heard'}, heard)];
}

function nodeRow(one) {
  const name = visible(one.name);
  const number = (value, href, what) =>
    el(
      'td',
      {class: 'number'},
      value > 0 && href
        ? el(
            'a',
            {
              href,
              'data-focus': `${what}/${one.name}`,
              'aria-label': `${plural(value, what)}, ${name}`,
            },
            count(value),
          )
        : el('span', {class: value > 0 ? null : 'dim'}, one.member ? count(value) : '–'),
    );
  const about = [visible(one.address), lag(one)].filter(Boolean).join(' · ');
  return el(
    'tr',
    {class: one.alive ? null : 'down'},
    el(
      'th',
      {scope: 'row'},
      el('bdi', {class: 'name'}, name),
      ' ',
      tags(one),
      el('span', {class: 'sub'}, about),
    ),
    el('td', {class: 'lease'}, lease(one)),
    number(one.member?.locks ?? 0, `#/locks?node=${encodeURIComponent(one.name)}`, 'lock'),
    number(
      one.member?.waits ?? 0,
      `#/locks?node=${encodeURIComponent(one.name)}&order=waits`,
      'request',
    ),
    number(singletonsOn(one.member, activity?.running), null, 'singleton'),
  );
}

function lately(ended) {
  const bad = ended.filter(one => !inGoodOrder(one.reason)).slice(0, 3);
  return (
    bad.length > 0 &&
    el(
      'p',
      {class: 'hint'},
      'Recently lost: ',
      bad.map((one, at) => [
        at > 0 && ', ',
        el('bdi', {title: one.detail ? visible(one.detail) : null}, visible(one.node)),
        ` (${nodeEnding(one.reason).replace(/^is gone: /, '')})`,
      ]),
      '.',
    )
  );
}

function toggle() {
  all = !all;
  showNodes();
}

/// The others are commands like `paxtor lock`, often many, and each is seen beside its lock.
export const matters = one =>
  one.votes || one.standby || !one.alive || one.silent > worrying || Boolean(one.address) || !isMadeUp(one.name);

function rest(hidden, members) {
  if (!all && hidden.length === 0) return null;
  const clients = hidden.filter(one => !matters(one)).length;
  const nodes = hidden.length - clients;
  const what = [
    nodes > 0 && plural(nodes, 'more node', 'more nodes'),
    clients > 0 && `${plural(clients, 'command')} like paxtor lock`,
  ].filter(Boolean);
  return el(
    'button',
    {type: 'button', 'data-focus': 'all-nodes', onclick: toggle},
    all ? 'Show fewer' : `Show ${what.join(' and ')}${members.more ? ', of the first 1,000' : ''}`,
  );
}

function showNodes() {
  const members = latest;
  const list = rows(members);
  const seen = all ? list : list.filter(matters).slice(0, shownAtFirst);
  const heading = (text, title = null, kind = 'number') =>
    el('th', {scope: 'col', class: kind, title}, text);
  const body = find('#nodes-body');
  body.classList.remove('loading');
  fill(
    body,
    el(
      'table',
      null,
      el(
        'thead',
        null,
        el(
          'tr',
          null,
          heading('Node', null, null),
          heading('Last seen', 'When it last renewed its lease', null),
          heading('Locks', 'Locks that its actors hold'),
          heading('Waits', 'Locks that its actors wait for'),
          heading('Singletons', 'Singletons that run there'),
        ),
      ),
      el('tbody', null, seen.map(nodeRow)),
    ),
    rest(
      list.filter(one => !seen.includes(one)),
      members,
    ),
    lately(members.ended ?? []),
  );
}
