// The records of slow requests, for their panel and for the sheets of a type and of a key.

import {el, keyLink, since, table} from './dom.js';
import {count, duration, shorten, visible} from './words.js';

const shownInSheet = 100;

/// Where a request's time has gone, the largest part first: "handler 3.0 s, save 12 ms".
export const timeParts = record =>
  ['start', 'mailbox', 'handler', 'save']
    .map(part => [part, record[`${part}_ms`]])
    .filter(([, ms]) => ms > 0)
    .sort((a, b) => b[1] - a[1])
    .map(([part, ms]) => `${part} ${duration(ms)}`)
    .join(', ');

/// `focus`: tells its links from those of another such table.
export const slowTable = (records, focus) =>
  table(
    [{name: 'Key'}, {name: 'Request', class: 'wide'}, {name: 'Time spent in'}, {name: 'Ago', class: 'time'}],
    records.map((record, at) => [
      keyLink(record.key, `${focus}/${at}`),
      [
        el('bdi', null, shorten(visible(record.request))),
        record.count > 1 && ` and ${count(record.count - 1)} more`,
        ' on ',
        el('bdi', null, visible(record.node)),
        record.trace_id && ` in trace ${record.trace_id}`,
      ],
      timeParts(record),
      since(record.at),
    ]),
  );

export const slowSection = (records, focus) =>
  records.length > 0 &&
  el('section', null, el('h3', null, 'Slow requests'), slowTable(records.slice(0, shownInSheet), focus));
