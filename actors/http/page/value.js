// What a saved state holds: its value, named alarms and maps. It is read only when the reader asks
// for it, and the node may refuse.

import {get} from './api.js';
import {el, moment, table} from './dom.js';
import {count, indentedJson, jsonText, keyWord, plural, shorten} from './words.js';

const mostLines = 500;

function valueLines(value) {
  const lines = indentedJson(value).split('\n');
  return [
    el(
      'pre',
      {tabindex: 0, role: 'region', 'aria-label': 'Saved value'},
      lines.slice(0, mostLines).map(line => el('span', null, shorten(line, 2000))),
    ),
    lines.length > mostLines && el('p', {class: 'hint'}, `and ${count(lines.length - mostLines)} more lines`),
  ];
}

const code = text => el('bdi', {class: 'key'}, shorten(text, 300));

const heading = (text, shown, all) =>
  el('h4', null, text, shown < all ? ` (the first ${count(shown)} of ${count(all)})` : ` (${count(all)})`);

function contents(state) {
  return [
    'value' in state && valueLines(state.value),
    state.alarm_count > 0 && [
      heading('Named alarms', state.alarms.length, state.alarm_count),
      table(
        [{name: 'Name'}, {name: 'Id'}, {name: 'Due', class: 'number'}],
        state.alarms.map(alarm => [code(alarm.name), code(alarm.id), moment(alarm.due)]),
      ),
    ],
    state.maps.map(map => [
      heading(['Map ', code(map.name)], map.rows.length, map.row_count),
      table(
        [{name: 'Key'}, {name: 'Value'}],
        map.rows.map(row => [code(keyWord(row.key)), code(jsonText(row.value))]),
      ),
    ]),
    state.message_count > 0 &&
      el('p', null, `${plural(state.message_count, 'message or job is', 'messages or jobs are')} not done yet.`),
    state.partial &&
      el('p', {class: 'hint'}, 'This covers only the first MiB. paxtor state export shows all.'),
  ];
}

/// The part of a key's sheet that shows what its state of this kind holds. It updates itself.
/// `path`: the key, percent-encoded.
export function valueView(path, kind) {
  const result = el('div', {'aria-live': 'polite'});
  const read = async () => {
    try {
      const state = await get(`state?key=${path}&kind=${kind}`);
      const version = el('p', {class: 'hint'}, `Version ${state.version}:`);
      result.replaceChildren(el('div', null, version, contents(state)));
      button.textContent = 'Read again';
    } catch (error) {
      const refused = error.status === 403;
      const text = `${refused ? 'The value is not shown' : 'Cannot read the value'}: ${error.message}`;
      result.replaceChildren(el('p', {class: refused ? 'hint' : 'hint bad-text'}, text));
    }
  };
  const button = el('button', {type: 'button', onclick: read}, 'Show the value');
  return el('div', {class: 'saved-value', 'data-own': `${kind}/${path}`}, button, result);
}
