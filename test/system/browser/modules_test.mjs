// The page's pure modules. Run by node's own test runner: node --test modules_test.mjs

import assert from 'node:assert/strict';
import {cpSync, mkdtempSync, rmSync, writeFileSync} from 'node:fs';
import {tmpdir} from 'node:os';
import {join} from 'node:path';
import {after, test} from 'node:test';
import {fileURLToPath, pathToFileURL} from 'node:url';

// Node takes a .js file as a module only beside a package.json, which the page does not want.
const folder = mkdtempSync(join(tmpdir(), 'paxtor-modules-'));
after(() => rmSync(folder, {recursive: true}));
cpSync(fileURLToPath(new URL('../../../actors/http/page', import.meta.url)), folder, {
  recursive: true,
});
writeFileSync(join(folder, 'package.json'), '{"type": "module"}');
const load = name => import(pathToFileURL(join(folder, name)));

const {
  alarmText,
  byteSize,
  duration,
  exactTime,
  indentedJson,
  jsonText,
  keyPath,
  keyWord,
  measure,
  momentText,
  parseJson,
  pastEnding,
  percent,
  shorten,
  visible,
} = await load('words.js');
const {repeat} = await load('api.js');
const {scaleTop} = await load('chart.js');
const {layout} = await load('graph.js');
const {parseMetrics, quantile, rate, total} = await load('metrics.js');
const {ordered} = await load('locks.js');
const {clockWarning, matters, rows, singletonsOn} = await load('nodes.js');
const {Moves, byNode} = await load('singletons.js');
const {SizeScan} = await load('states.js');
const {busiestKeys, failingTypes, runningByHost, slowest, stalledKeys} = await load('types.js');
const {timeParts} = await load('slow.js');
const {keyWarnings} = await load('warnings.js');
const {hostWarnings} = await load('words.js');
const {EventParser} = await load('stream.js');
const {isPassing, mark, sentence, spoken, summary} = await load('words.js');

test('durations have a unit that fits, and two at most', () => {
  const expected = [
    [0, '0 ms'],
    [0.043, '0.043 ms'],
    [12.34, '12.3 ms'],
    [999.9, '999 ms'],
    [3249, '3.2 s'],
    [9999, '9.9 s'],
    [59999, '59 s'],
    [60000, '1 min'],
    [252000, '4 min 12 s'],
    [3661000, '1 h 1 min'],
    [86400000, '1 day'],
    [190000000, '2 days 4 h'],
    [-5, '0 ms'],
  ];
  for (const [ms, text] of expected) assert.equal(duration(ms), text);
});

test('numbers show what matters of them', () => {
  assert.deepEqual([0, 0.123, 4.812, 48.12, 12345].map(measure), [
    '0',
    '0.12',
    '4.8',
    '48.1',
    '12,345',
  ]);
});

test('a moment is as short as it says all', () => {
  const now = new Date(2026, 11, 18, 14, 3, 11);
  assert.equal(momentText(new Date(2026, 11, 18, 9, 5, 7), now), '09:05:07');
  assert.equal(momentText(new Date(2026, 11, 17, 23, 59), now), '17 Dec 23:59');
  assert.equal(momentText(new Date(2025, 0, 2, 3, 4), now), '2 Jan 2025 03:04');
  assert.match(exactTime(now), /^2026-12-18 14:03:11\.000 /);
});

test('a key is shown as one types it, so that text and JSON differ', () => {
  const expected = [
    ['stock/42', 'stock/42'],
    ['42', '"42"'],
    [42, '42'],
    ['-1.50', '"-1.50"'],
    ['12e4', '12e4'],
    ['true', '"true"'],
    [true, 'true'],
    ['', '""'],
    ['["a"]', '"[\\"a\\"]"'],
    [['invoice', 7], '["invoice",7]'],
    [{b: 1, a: null}, '{"b":1,"a":null}'],
    ['.', '"."'],
    ['..', '".."'],
    ['42\r', '"42\\r"'],
    [' true', '" true"'],
    ['a b', 'a b'],
    [1e-7, '0.0000001'],
    [-1.5e-8, '-0.000000015'],
    [1.25e22, '12500000000000000000000'],
  ];
  for (const [key, word] of expected) assert.equal(keyWord(key), word);
  assert.equal(keyPath('a b/é?#%'), 'a%20b%2F%C3%A9%3F%23%25');
});

test('large integers stay what they are, where the engine tells their digits', () => {
  const told = parseJson('{"key":[18446744073709551615,7],"text":"18446744073709551615"}');
  // Node 18 does not tell them; Chromium does, and page_test.py looks there.
  if (typeof told.key[0] === 'bigint') assert.equal(jsonText(told.key), '[18446744073709551615,7]');
  assert.equal(told.text, '18446744073709551615');
  assert.equal(jsonText(18446744073709551615n), '18446744073709551615');
});

test('what is not seen in a text is shown, and no emoji is cut', () => {
  assert.equal(visible('a\nb\u202egnp.exe\u200b'), 'a‹U+000A›b‹U+202E›gnp.exe‹U+200B›');
  assert.equal(visible('👩‍👩‍👧 مفتاح'), '👩‍👩‍👧 مفتاح');
  assert.equal(shorten('short', 10), 'short');
  assert.equal(shorten('0123456789abcdef', 9), '012345…def');
  for (let most = 5; most < 40; ++most)
    assert.ok(shorten('😀'.repeat(100), most).isWellFormed?.() ?? true);
});

test('every text that goes into the page is made visible', async context => {
  const {el} = await load('dom.js');
  globalThis.document = {
    createElement: () => ({
      written: [],
      append(text) {
        this.written.push(text);
      },
      setAttribute(name, text) {
        this.written.push(text);
      },
    }),
  };
  context.after(() => delete globalThis.document);
  assert.deepEqual(el('td', {title: 'a\u202e'}, ['b\u202e']).written, ['a‹U+202E›', 'b‹U+202E›']);
});

const voter = (node, more = {}) => ({
  node,
  address: `${node}:1`,
  leads: false,
  alive: true,
  silent_ms: 10,
  behind: 0,
  ...more,
});
const member = (node, more = {}) => ({
  node,
  endpoint: `${node}:1`,
  open: true,
  silent_ms: 5,
  release_due_in_ms: 3000,
  ...more,
});

test('nodes come with the leader first, then voters, also those that are gone, then the rest', () => {
  const found = rows({
    members: [member('z10'), member('z9'), member('b'), member('a'), member('old', {open: false})],
    voters: [voter('a'), voter('b', {leads: true}), voter('c', {alive: false})],
    standbys: [voter('z9')],
  });
  assert.deepEqual(
    found.map(one => one.name),
    ['b', 'a', 'c', 'z9', 'old', 'z10'],
  );
  assert.deepEqual(
    found.map(one => one.alive),
    [true, true, false, true, false, true],
  );
  assert.ok(found[2].votes && !found[2].member && found[3].standby && !found[3].votes);
});

test('locks are ordered by place in the log, and by waiters', () => {
  const locks = [
    {key: 1, holder: {token: 9}, waiting_count: 0},
    {key: 2, holder: {token: 5}, waiting_count: 3},
    {key: 3, holder: null, waiting_count: 4},
  ];
  assert.deepEqual(
    ordered(locks, 'longest').map(one => one.key),
    [2, 1, 3],
  );
  assert.deepEqual(
    ordered(locks, 'waits').map(one => one.key),
    [3, 2, 1],
  );
});

test('singletons are grouped by node, and a move is seen', () => {
  const names = [
    {name: 'x', node: 'a'},
    {name: 'y', node: null},
    {name: 'z', node: 'b'},
    {name: 'w', node: 'b'},
  ];
  assert.deepEqual(
    byNode(names).map(one => [one.node, one.names.length]),
    [
      ['a', 1],
      ['b', 2],
      [null, 1],
    ],
  );
  const moves = new Moves();
  assert.equal(moves.see('x', 'a', 't0'), false);
  assert.equal(moves.see('x', 'a', 't0'), false);
  assert.equal(moves.see('x', 'b', 't1'), true);
  assert.equal(moves.see('x', 'b', 't1'), false, 'told once more');
  assert.equal(moves.see('x', 'a', 't0'), false, 'told again of what was before');
  assert.deepEqual(moves.latest, [{key: 'x', from: 'a', to: 'b', at: 't1'}]);
});

const owner = actor => ({session: 1, actor, node: 'a'});
const edge = (waiter, holder, key) => ({waiter: owner(waiter), holder: owner(holder), key});

test('a waiter stands behind whom it waits for; equal ones are one', () => {
  const graph = layout([
    edge(2, 1, 'k'),
    edge(3, 2, 'l'),
    edge(3, 1, 'k'),
    ...[4, 5, 6].map(one => edge(one, 1, 'k')),
  ]);
  const at = Object.fromEntries(graph.nodes.map(one => [one.owner.actor, one]));
  assert.deepEqual([at[1].column, at[2].column, at[3].column, at[4].column], [0, 1, 2, 1]);
  assert.equal(at[4].others, 2);
  assert.equal(graph.links.length, 4);
  const places = new Set(graph.nodes.map(one => `${one.column} ${one.row}`));
  assert.equal(places.size, graph.nodes.length, 'two at one place');
});

test('a graph is bounded, and a circle ends', () => {
  const many = Array.from({length: 100}, (_, at) => edge(2 * at + 2, 2 * at + 1, at));
  const graph = layout(many, 10);
  assert.equal(graph.nodes.length, 10);
  assert.equal(graph.left, 190);
  assert.equal(layout([edge(1, 2, 'a'), edge(2, 1, 'b')]).nodes.length, 2);
});

const text = (count, buckets) =>
  [
    `# HELP x`,
    `grants_total{node="a",kind="x"} ${count}`,
    'grants_total{kind="y"} 1',
    ...buckets.map(([le, value]) => `wait_bucket{le="${le}"} ${value}`),
    'wait_sum 1',
    'other 1',
  ].join('\n');
const samples = (...all) => parseMetrics(text(...all), ['grants_total', 'wait']);

test('rates and quantiles are those between two looks', () => {
  const before = samples(10, [
    ['0.1', 100],
    ['1', 100],
    ['+Inf', 100],
  ]);
  const later = samples(30, [
    ['0.1', 100],
    ['1', 110],
    ['+Inf', 110],
  ]);
  assert.equal(total(later, 'grants_total'), 31);
  assert.equal(rate('grants_total', before, later, 10), 2);
  assert.equal(rate('grants_total', later, before, 10), null, 'the node was started anew');
  assert.equal(quantile(0.5, 'wait', before, later), 0.55);
  assert.equal(quantile(0.5, 'wait', later, later), null);
  assert.equal(total(later, 'other'), undefined);
});

const happened = more => ({
  session: 1,
  actor: 7,
  node: 'a',
  note: null,
  key: 'k',
  reason: null,
  detail: null,
  waited_ms: null,
  lasted_ms: null,
  ...more,
});

test('events are sentences', () => {
  const say = more => spoken(sentence(happened(more)));
  assert.equal(
    say({event: 'lock_granted', waited_ms: 3200, note: './x'}),
    './x on a got k after waiting 3.2 s',
  );
  assert.equal(
    say({event: 'lock_freed', reason: 'exited', lasted_ms: 20}),
    'actor 7 on a released k',
  );
  assert.equal(
    say({event: 'lock_freed', reason: 'process_died', lasted_ms: 60000}),
    'actor 7 on a lost k after 1 min: its process died',
  );
  assert.equal(say({event: 'leader_elected'}), 'a is the new leader');
  assert.equal(say({event: 'something_new'}), 'something new');
  assert.equal(mark(happened({event: 'node_ended', reason: 'expired'})), 'lost');
  assert.equal(mark(happened({event: 'node_ended', reason: 'left'})), 'node');
});

test('the history shows what a job of lock --once did', () => {
  assert.equal(pastEnding({reason: 'exited', detail: "skipped 'mon'"}), "it skipped 'mon'");
  assert.equal(pastEnding({reason: 'exited', detail: null}), 'it exited');
  assert.equal(pastEnding({reason: 'process_died', detail: 'signal 9'}), 'its process died');
});

test('nodes of commands come and go untold, but not when they die', () => {
  const node = 'lock-vm-4456-577fee';
  assert.equal(isPassing(happened({event: 'node_joined', node})), true);
  assert.equal(isPassing(happened({event: 'node_ended', reason: 'left', node})), true);
  assert.equal(isPassing(happened({event: 'node_ended', reason: 'process_died', node})), false);
  assert.equal(isPassing(happened({event: 'node_joined', node: 'b'})), false);
});

test('the state of the cluster is one sentence that says what it can bear', () => {
  const told = (...alive) =>
    summary(
      alive.map((one, at) => voter(`v${at}`, {alive: one})),
      'v0',
    );
  assert.deepEqual(told(true, true, true).level, 'good');
  assert.match(told(true, true, true).text, /can lose 1 of them/);
  assert.match(
    told(true, true, false).text,
    /v2 is down\. If one more is lost, nothing is granted/,
  );
  assert.match(told(true, true, true, true, false).text, /can lose 1 more/);
  assert.match(told(true).text, /only voter/);
  assert.equal(summary([voter('a')], undefined).level, 'bad');
});

test('events are read however the stream is cut', () => {
  const stream =
    ': hello\n\nretry: 2000\n\nid: 7.0\nevent: x\ndata: {"a":1}\n\n' +
    'event: missed\r\ndata: 1\r\ndata:2\r\n\r\nid: 8.1\ndata: é\n\ndata: not yet';
  const expected = [
    {id: '7.0', event: 'x', data: '{"a":1}'},
    {id: '7.0', event: 'missed', data: '1\n2'},
    {id: '8.1', event: 'message', data: 'é'},
  ];
  for (let cut = 0; cut <= stream.length; ++cut) {
    const parser = new EventParser();
    const found = [...parser.push(stream.slice(0, cut)), ...parser.push(stream.slice(cut))];
    assert.deepEqual(found, expected, `cut at ${cut}`);
  }
});

test('an id counts once its block is complete, also without an event', () => {
  const parser = new EventParser();
  assert.deepEqual(parser.push('id: 7.0.3\n\nid: 8.0.4\n'), []);
  assert.equal(parser.lastId, '7.0.3');
});

test('nothing is asked while nobody looks, and ever later after errors', async () => {
  const timers = [];
  const real = {setTimeout: globalThis.setTimeout, clearTimeout: globalThis.clearTimeout};
  let seen = () => {};
  globalThis.document = {
    hidden: true,
    addEventListener: (_, listener) => {
      seen = listener;
    },
  };
  globalThis.setTimeout = (call, wait) => timers.push({call, wait});
  globalThis.clearTimeout = () => {};
  const turn = () =>
    new Promise(done => {
      setImmediate(done);
    });
  try {
    let calls = 0;
    let fails = false;
    const error = console.error;
    console.error = () => {};
    repeat(async () => {
      calls += 1;
      if (fails) throw new Error('as planned');
    }, 2000);
    await turn();
    assert.deepEqual([calls, timers.length], [0, 0]);
    document.hidden = false;
    seen();
    await turn();
    assert.deepEqual([calls, timers.length], [1, 1]);
    fails = true;
    for (let at = 0; at < 8; ++at) {
      timers.at(-1).call();
      await turn();
    }
    console.error = error;
    assert.deepEqual(
      timers.map(one => one.wait),
      [2000, 2000, 4000, 4000, 4000, 4000, 4000, 4000, 4000],
    );
    document.hidden = true;
    timers.at(-1).call();
    await turn();
    assert.deepEqual([calls, timers.length], [9, 9]);
  } finally {
    Object.assign(globalThis, real);
    delete globalThis.document;
  }
});

test('a clock that is far from that of the leader is a warning', () => {
  const clock = (node, offset) => ({node, clock_offset_ms: offset});
  assert.equal(clockWarning([clock('a', 5000), clock('b', -5000), clock('c', null)]), null);
  assert.match(
    clockWarning([clock('a', 5001), clock('b', 0), clock('c', -9000)]),
    /: a is 5\.0 s ahead, c is 9\.0 s behind\. /,
  );
});

test('each warning about singletons and saved state names its key', () => {
  const now = Date.parse('2026-01-31T12:00:00Z');
  const calm = {state_bytes: 80, state_quota: 100, next_alarm: '2026-01-31T11:59:55Z'};
  const warn = (counts, states = []) =>
    keyWarnings({counts: {...calm, ...counts}, states, largest: {key: 'big', bytes: 9}}, now).map(spoken);
  assert.deepEqual(warn({}), []);
  assert.deepEqual(warn({next_alarm: null}), []);
  assert.match(warn({state_bytes: 81})[0], /81 bytes of its quota of 100.* big takes 9 bytes/);
  const late = {next_alarm: '2026-01-31T11:59:00Z'};
  assert.deepEqual(warn({...late, next_alarm_key: 0}), ['The alarm of 0 is overdue by 1 min.']);
  assert.deepEqual(warn({...late, next_alarm_key: null}), ['An alarm is overdue by 1 min.']);
  assert.deepEqual(warn({quarantined: 3, quarantined_key: 'q', waiting_for_host: 2}), [
    'In quarantine: q and 2 more.',
    'Not running on any host: 2 singletons.',
  ]);
  const states = [
    ...['a', 'b', 'c', 'd'].map(key => ({key, near_limit: true})),
    {key: 's', stuck: 'to x', stuck_causes: ['no host', 'a bug']},
    {key: 't', stuck: 'to y', stuck_causes: ['no host']},
    {key: 'u', problem: 'no host reads schema 2'},
  ];
  assert.deepEqual(warn({imbalance: 'the singletons are uneven'}), ['The singletons are uneven.']);
  assert.deepEqual(warn({unfinished_imports: 2}, []), [
    'The import of 2 singletons has not finished. If it has stopped, run it again.',
  ]);
  assert.deepEqual(warn({states_near_limit: 9, stuck_outboxes: 3, unreadable_states: 1}, states), [
    'Stuck messages of s: a bug.',
    'Stuck messages of s, t: no host.',
    'Messages of 3 singletons are stuck: see paxtor messages --summary.',
    'Near the size limit: a, b, c and 6 more.',
    'No host reads the saved schema: u.',
  ]);
});

test('a program that does not listen is a node, and no command', () => {
  const members = ['gateway-1', 'web-7-471100', 'lock-db1-5694-ea347e'].map(node => ({node, open: true}));
  const shown = rows({members, voters: [], standbys: []}).filter(matters);
  assert.deepEqual(shown.map(({name}) => name), ['gateway-1', 'web-7-471100']);
});

test('a stalled handler comes before the keys that have waited longer', () => {
  const type = (key, seconds, blocks) => ({stalled: [{key, seconds, in_handler: blocks, in_child: false}]});
  const types = [type('victim', 30, false), type('blocker', 12, true), type('first victim', 40, false)];
  assert.deepEqual(stalledKeys({types}).map(({key}) => key), ['blocker', 'first victim', 'victim']);
});

test('a slow request names its largest part first', () => {
  assert.equal(
    timeParts({start_ms: 0, mailbox_ms: 20, handler_ms: 900, save_ms: 300}),
    'handler 900 ms, save 300 ms, mailbox 20 ms',
  );
});

test('the slowest type and the busiest keys are those of all types', () => {
  const type = (name, p99, ...rates) => ({
    type: name,
    reply_ms: p99 && {p99},
    busiest: rates.map(rate => ({key: `${name}${rate}`, requests_per_second: rate})),
  });
  const types = [type('a', 2, 9, 1), type('b', 30, 5), type('c', null, 7)];
  assert.equal(slowest(types).type, 'b');
  assert.equal(slowest(types.slice(1)), null, 'there is none to compare it with');
  assert.deepEqual(
    busiestKeys(types, 3).map(one => `${one.type} ${one.key}`),
    ['a a9', 'c c7', 'b b5'],
  );
  assert.deepEqual(
    [percent(1, 3), percent(1, 2500), percent(3, 2)],
    ['33 %', '0.04 %', '100 %'],
  );
});

test('a type is failing from a tenth of its requests on, and from three errors on', () => {
  const types = [
    ['healthy', 9, 100],
    ['tenth', 10, 100],
    ['quiet', 0.2, 0.2],
    ['half', 0.3, 0.6],
    ['plain', null, 50],
    ['idle', 0, 0],
    ['alarms', 2, 0],
  ].map(([type, errors, requests]) => ({type, errors_per_second: errors, requests_per_second: requests}));
  assert.deepEqual(
    failingTypes({types, window_seconds: 10}).map(({type, text}) => `${type} ${text}`),
    ['alarms has 2 errors/s', 'half fails 50 % of its requests', 'tenth fails 10 % of its requests'],
  );
});

test("a node's singletons are those in the table of types, unless it has not answered", () => {
  const types = [{hosts: [{node: 'a', running: 2}]}, {hosts: [{node: 'a', running: 3}]}];
  const running = runningByHost({hosts: ['a', 'b'], types});
  const member = (node, open = true) => ({node, open, singletons: 7});
  assert.deepEqual(
    [member('a'), member('b'), member('silent'), member('a', false), null].map(one => singletonsOn(one, running)),
    [5, 0, 7, 0, 0],
  );
  assert.equal(singletonsOn(member('a'), undefined), 7);
});

test('a scale ends at a round number that all values fit under', () => {
  assert.deepEqual(
    [0, 0.0013, 0.3, 1, 1.01, 297, 501, 1000].map(scaleTop),
    [1, 0.002, 0.5, 1, 2, 500, 1000, 1000],
  );
});

test('the largest keys are found over all pages of both kinds, each once', async () => {
  const state = (kind, key, bytes) => ({kind, key, bytes});
  const pages = {
    'singleton null': {states: [state('singleton', 'a', 5)], read: 10, next: 'm'},
    'singleton m': {states: [state('singleton', 'z', 9)], read: 3, next: null},
    'lock null': {states: [state('lock', 'a', 7)], read: 1, next: null},
  };
  const scan = new SizeScan(async ({kind, after}) => pages[`${kind} ${after}`]);
  scan.add([state('singleton', 'z', 8)]);
  while (!scan.done) await scan.step();
  assert.deepEqual(
    scan.largest.map(one => one.bytes),
    [9, 7, 5],
  );
  assert.equal(scan.read, 14);
});

test('a value has a line for each member', () => {
  assert.equal(
    indentedJson({a: [1, 2n ** 64n], 'b\n': {}}),
    '{\n  "a": [\n    1,\n    18446744073709551616\n  ],\n  "b\\n": {}\n}',
  );
});

test('alarms and sizes are told in words', () => {
  const now = Date.parse('2026-01-31T12:00:00Z');
  const calm = {next_alarm: '2026-01-31T11:59:55Z'};
  assert.equal(alarmText({alarm: '2026-01-31T13:00:00Z'}, now), 'in 1 h');
  assert.equal(alarmText({alarm: calm.next_alarm}, now), 'due');
  assert.match(alarmText({alarm: calm.next_alarm, stopped: true}, now), /^stopped/);
  assert.deepEqual([1, 1536, 2 ** 28].map(byteSize), ['1 byte', '1.5 KiB', '256 MiB']);
});

test('the table of hosts adds up the types, and has idle hosts too', async () => {
  const {extremes, hostLoads, withoutEmptyVoters} = await load('hosts.js');
  const share = (node, running, requests) => ({node, running, requests_per_second: requests});
  const memory = {node: 'h1', used_bytes: 9, short: false};
  const loads = hostLoads({
    hosts: ['h1', 'h10', 'h2'],
    types: [{hosts: [share('h1', 1, 2), share('h2', 3, 4)]}, {hosts: [share('h2', 5, 6)]}],
    memory: [memory],
  });
  assert.deepEqual(loads, [
    {node: 'h1', running: 1, requests: 2, memory},
    {node: 'h2', running: 8, requests: 10, memory: null},
    {node: 'h10', running: 0, requests: 0, memory: null},
  ]);
  assert.deepEqual(withoutEmptyVoters(loads, ['h1']), loads);
  assert.deepEqual(withoutEmptyVoters(loads, ['h1', 'h10']), [loads[0], loads[1]]);
  assert.deepEqual(withoutEmptyVoters(loads, ['h1', 'h2', 'h10']), loads);
  assert.deepEqual(extremes(loads, 4), loads);
  assert.deepEqual(extremes(loads, 2), [loads[1], loads[2]]);
  memory.short = true;
  assert.deepEqual(extremes(loads, 2), [loads[0], loads[2]]);
});

test('the headline has the first warnings about hosts', () => {
  assert.deepEqual(hostWarnings({}), []);
  assert.deepEqual(hostWarnings({host_warnings: ['node a has crashed']}), ['Node a has crashed. ']);
  assert.match(hostWarnings({host_warnings: ['a', 'b', 'c']}).join(''), /^a. b. paxtor status has more/);
});
