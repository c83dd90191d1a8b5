// Line charts of the last minutes. A chart is {title, lines: [{name, text(value)}], none}, where
// `none` says why there is no value. A point is {at, values: for each chart, for each line}.

import {el} from './dom.js';
import {duration, exactTime} from './words.js';

// As in panels.css.
const least = 196;
const gap = 24;

let loaded = null;

/// d3 is large, and the first picture does without: it is loaded with the first curve. The result
/// is null if it cannot be loaded, as from a node that was built without it.
export function d3() {
  loaded ??= new Promise(done => {
    document.head.append(
      el('script', {
        src: 'assets/d3.js',
        onload: () => done(window.d3),
        onerror: () => done(null),
      }),
    );
  });
  return loaded;
}

/// The top of a scale from 0: the least of 1, 2 or 5 times a power of ten that `most` fits under.
export function scaleTop(most) {
  if (!(most > 0)) return 1;
  const exponent = Math.floor(Math.log10(most));
  return [1, 2, 5, 10].map(step => Number(`${step}e${exponent}`)).find(top => top >= most);
}

const letterWidth = 7; // px, of the scales' font at most

function figure(lib, chart, own, width) {
  const height = 96;
  const bottom = height - 18.5; // of the curves, above the scale of time
  const all = own.flatMap(({values}) => values).filter(value => value !== null);
  const last = own.at(-1).values;
  const {none} = chart;
  const end = own.at(-1).at;
  const first = Math.min(own[0].at, end - 20000);
  const top = scaleTop(Math.max(...all));
  // All lines of a chart have the same unit.
  const marks = [0, top / 2, top].map(value => [value, value === 0 ? '0' : chart.lines[0].text(value)]);
  const left = letterWidth * Math.max(...marks.map(([, text]) => text.length)) + 6;
  const x = lib.scale.linear().domain([first, end]).range([left, width]);
  const y = lib.scale.linear().domain([0, top]).range([bottom, 7.5]);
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
      marks.map(([value, text]) => [
        el('line', {class: 'axis', x1: left, x2: width, y1: y(value), y2: y(value)}),
        el('text', {class: 'value-mark', x: left - 6, y: y(value) + 4, 'text-anchor': 'end'}, text),
      ]),
      el('text', {class: 'time-mark', x: left, y: height - 3}, `${duration(end - first)} ago`),
      el('text', {class: 'time-mark', x: width, y: height - 3, 'text-anchor': 'end'}, 'now'),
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
