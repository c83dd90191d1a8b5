// Saved state: how much of the quota it takes, and the first keys. The panel is hidden while there is
// no state.

import {get} from './api.js';
import {el, fill, find, keyLink, moment, now} from './dom.js';
import {byteSize, isOverdue, jsonText, plural} from './words.js';

const shownOfEachKind = 10;

function row(state) {
  const alarm = [state.alarm, state.wake_at].filter(Boolean).sort()[0] ?? null;
  const overdue = !state.stopped && isOverdue(alarm, now());
  return el(
    'tr',
    null,
    el(
      'th',
      {scope: 'row'},
      keyLink(state.key, `state/${state.kind}/${jsonText(state.key)}`),
      state.kind === 'lock' && [' ', el('span', {class: 'tag'}, 'lock')],
    ),
    el('td', {class: 'time'}, byteSize(state.bytes)),
    el(
      'td',
      {class: 'time'},
      moment(alarm),
      overdue && [' ', el('span', {class: 'tag warn'}, 'overdue')],
      state.stopped && alarm && [' ', el('span', {class: 'tag'}, 'stopped')],
    ),
  );
}

export async function refreshStates() {
  const {counts} = await get('cluster');
  find('#states').hidden = counts.states === 0;
  if (counts.states === 0) return;
  const pages = await Promise.all(
    ['singleton', 'lock'].map(kind => get('states', {kind, limit: shownOfEachKind})),
  );
  const heading = text => el('th', {scope: 'col', class: text !== 'Key' && 'time'}, text);
  fill(
    find('#states-body'),
    el(
      'p',
      null,
      `${plural(counts.states, 'key takes', 'keys take')} ${byteSize(counts.state_bytes)} of ` +
        `${byteSize(counts.state_quota)}. ${plural(counts.alarms, 'alarm is', 'alarms are')} set.`,
    ),
    el(
      'div',
      {class: 'scrolls', tabindex: 0, role: 'region', 'aria-label': 'Keys with a saved state'},
      el(
        'table',
        null,
        el('thead', null, el('tr', null, ['Key', 'Size', 'Alarm'].map(heading))),
        el('tbody', null, pages.flatMap(page => page.states).map(row)),
      ),
    ),
    pages.some(page => page.next) &&
      el('p', {class: 'hint'}, 'The first keys by name. paxtor state list shows all.'),
  );
}
