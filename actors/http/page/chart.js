// Line charts of the last minutes. A chart is {title, lines: [{name, text(value)}], none}, where
// `none` says why there is no value. A point is {at, values: for each chart, for each line}.

import {el} from './dom.js';
import {exactTime} from './words.js';

// As in panels.css.
const least = 196;
const gap = 24;

let loaded = null;

/// d3 is large, and the first picture does without: it is loaded with the first curve.
export function d3() {
  loaded ??= new Promise((done, failed) => {
    document.head.append(
      el('script', {
        src: 'assets/d3.js',
        onload: () => done(window.d3),
        onerror: () => failed(new Error('d3 cannot be loaded')),
      }),
    );
  });
  return loaded;
}

function figure(lib, chart, own, width) {
  const height = 72;
  const all = own.flatMap(({values}) => values).filter(value => value !== null);
  const last = own.at(-1).values;
  const {none} = chart;
  const end = own.at(-1).at;
  const first = Math.min(own[0].at, end - 20000);
  const x = lib.scale.linear().domain([first, end]).range([0, width]);
  const y = lib.scale
    .linear()
    .domain([0, Math.max(...all, 1e-6) * 1.1])
    .range([height - 1, 4]);
  const path = lib.svg
    .line()
    .defined(point => point[1] !== null)
    .x(point => x(point[0]))
    .y(point => y(point[1]));
  const numbers = chart.lines.map((line, at) => ({
    ...line,
    now: (last[at] ?? null) === null ? null : line.text(last[at]),
    most: Math.max(...own.map(({values}) => values[at] ?? -Infinity)),
  }));
  const spoken = `${chart.title}. ${numbers
    .map(line => `${line.name}: ${line.now ?? none}, at most ${line.text(Math.max(0, line.most))}`)
    .join('. ')}`;
  return el(
    'figure',
    null,
    el(
      'figcaption',
      null,
      el('span', {class: 'title'}, chart.title),
      numbers.every(line => line.now === null)
        ? el('span', {class: 'none'}, none)
        : numbers.map(
            (line, at) =>
              line.now !== null &&
              el('span', {class: `value line${at}`}, `${line.name} `, el('strong', null, line.now)),
          ),
    ),
    el(
      'svg',
      {
        class: 'curve',
        width,
        height,
        viewBox: `0 0 ${width} ${height}`,
        role: 'img',
        'aria-label': spoken,
      },
      el('line', {class: 'axis', x1: 0, x2: width, y1: height - 0.5, y2: height - 0.5}),
      chart.lines.map((_, at) =>
        el('path', {class: `line${at}`, d: path(own.map(one => [one.at, one.values[at]])) ?? ''}),
      ),
      el('title', null, `${exactTime(new Date(first))} until now`),
    ),
  );
}

/// A figure for each chart that has had a value, for an element of the class "charts" that is `wide`.
export function drawCharts(lib, charts, points, wide) {
  const drawn = charts
    .map((chart, index) => [chart, points.map(({at, values}) => ({at, values: values[index]}))])
    .filter(([, own]) => own.some(({values}) => values.some(value => value !== null)));
  const columns = Math.max(1, Math.min(drawn.length, Math.floor((wide + gap) / (least + gap))));
  const width = Math.floor((wide - (columns - 1) * gap) / columns);
  return drawn.map(([chart, own]) => figure(lib, chart, own, width));
}
