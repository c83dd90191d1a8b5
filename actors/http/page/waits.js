// The picture of who waits for whom, and the same as a table.

import {get} from './api.js';
import {el, fill, find, keyLink, occupy, ownerCell} from './dom.js';
import {layout} from './graph.js';
import {count, keyPath, keyWord, ownerName, plural, shorten, visible} from './words.js';

const box = {height: 40, gap: 14, most: 230, least: 112, between: 76};
let edges = [];
let more = false;
let width = 0;

function owner(one, at) {
  const letters = Math.floor((at.width - 16) / 7.7);
  const name =
    one.others > 0 ? `${count(one.others + 1)} owners` : shorten(ownerName(one.owner), letters);
  const where =
    one.others > 0
      ? 'wait for the same lock'
      : `on ${shorten(visible(one.owner.node ?? '–'), letters - 3)}`;
  return el(
    'g',
    {class: one.column === 0 ? 'holds' : 'waits', transform: `translate(${at.x},${at.y})`},
    el('title', null, `${visible(one.owner.note || name)}, ${where}`),
    el('rect', {width: at.width, height: box.height, rx: 5}),
    el('text', {x: 10, y: 17}, name),
    el('text', {x: 10, y: 32, class: 'sub'}, where),
  );
}

function link({from, to, key}, place) {
  const a = place(to);
  const b = place(from);
  const x1 = a.x + a.width;
  const [y1, y2] = [a.y + box.height / 2, b.y + box.height / 2];
  const middle = (x1 + b.x) / 2;
  const letters = Math.max(4, Math.floor((b.x - x1 - 16) / 6.6));
  return el(
    'svg:a',
    {href: `#/key/${keyPath(key)}`, tabindex: -1},
    el('title', null, shorten(visible(keyWord(key)), 300)),
    el('path', {
      class: 'arrow',
      d: `M${b.x},${y2}C${middle},${y2} ${middle},${y1} ${x1 + 7},${y1}`,
    }),
    el('path', {class: 'head', d: `M${x1 + 1},${y1}l8,-4v8z`}),
    el(
      'text',
      {class: 'key', x: b.x - 8, y: y2 - 6, 'text-anchor': 'end'},
      shorten(visible(keyWord(key)), letters),
    ),
  );
}

function picture(graph) {
  // Room for the keys between the columns; what is too wide scrolls.
  const wide = Math.min(box.most, Math.max(box.least, (width / graph.columns) * 0.6));
  const step = Math.max(wide + box.between, (width - wide - 2) / Math.max(1, graph.columns - 1));
  const place = one => ({
    x: one.column * Math.min(step, wide + 3 * box.between) + 1,
    y: one.row * (box.height + box.gap) + 1,
    width: wide,
  });
  const total = Math.max(...graph.nodes.map(one => place(one).x)) + wide + 1;
  return el(
    'div',
    {class: 'scrolls', tabindex: 0, role: 'group', 'aria-label': 'A graph of the table below'},
    el(
      'svg',
      {
        class: 'graph',
        width: total,
        height: graph.rows * (box.height + box.gap),
        'aria-hidden': true,
      },
      graph.links.map(one => link(one, place)),
      graph.nodes.map(one => owner(one, place(one))),
    ),
  );
}

function table() {
  const heading = text => el('th', {scope: 'col'}, text);
  return el(
    'details',
    null,
    el('summary', null, 'Show as a table'),
    el(
      'div',
      {class: 'scrolls', tabindex: 0, role: 'region', 'aria-label': 'Who waits for whom'},
      el(
        'table',
        null,
        el('thead', null, el('tr', null, ['Who waits', 'For the lock', 'Held by'].map(heading))),
        el(
          'tbody',
          null,
          edges
            .slice(0, 100)
            .map(edge =>
              el(
                'tr',
                null,
                el('td', null, ownerCell(edge.waiter)),
                el('td', null, keyLink(edge.key)),
                el('td', null, ownerCell(edge.holder)),
              ),
            ),
        ),
      ),
    ),
  );
}

function show() {
  const body = find('#waits-body');
  if (edges.length === 0) {
    fill(body, el('p', {class: 'empty'}, 'Nobody waits for a lock that somebody else holds.'));
    return;
  }
  const graph = layout(edges);
  const wasOpen = body.querySelector('details')?.open;
  const rest = table();
  rest.open = wasOpen ?? false;
  fill(
    body,
    picture(graph),
    rest,
    (graph.left > 0 || more) &&
      el(
        'p',
        {class: 'hint'},
        'Only the most contended locks are shown',
        graph.left > 0 && `; ${plural(graph.left, 'owner is', 'owners are')} left out`,
        '.',
      ),
  );
}

export async function refreshWaits() {
  const graph = await get('graph');
  edges = graph.edges;
  more = Boolean(graph.more);
  occupy('waits', edges.length > 0);
  width = find('#waits-body').clientWidth;
  show();
}

new ResizeObserver(([entry]) => {
  const now = Math.floor(entry.contentRect.width);
  if (now === width) return;
  width = now;
  show();
}).observe(find('#waits-body'));
