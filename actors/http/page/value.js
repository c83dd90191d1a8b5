// What a saved state holds: its value, named alarms and maps. It is read only when the reader asks
// for it, and the node may refuse. From then on it is live, until the reader pauses it.

import {get} from './api.js';
import {el, fill, moment, table} from './dom.js';
import {LiveValue} from './live.js';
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

/// The `LiveValue` of each view that has one, by the view's `data-own`.
const following = new Map();

/// Calls `then` once, when the view has left its sheet, or the sheet is closed.
function whenGone(view, then) {
  const sheet = view.closest('dialog');
  const observer = new MutationObserver(() => {
    if (sheet.open && view.isConnected) return;
    observer.disconnect();
    then();
  });
  observer.observe(sheet, {subtree: true, childList: true, attributeFilter: ['open']});
  return observer;
}

/// The part of a key's sheet that shows what its state of this kind holds. It updates itself.
/// `path`: the key, percent-encoded. The sheet calls this at each refresh with the state's latest
/// `version`, and keeps the first element.
export function valueView(path, kind, version) {
  const name = `${kind}/${path}`;
  following.get(name)?.saw(version);

  const result = el('div', {'aria-live': 'polite'});
  let observer = null;
  const stop = label => {
    following.get(name)?.stop();
    following.delete(name);
    observer?.disconnect();
    observer = null;
    button.textContent = label;
  };
  const read = async () => {
    const asker = observer;
    const answer = await get(`state?key=${path}&kind=${kind}`).catch(error => error);
    if (asker !== observer) return null;
    // A screen reader gets the first answer, and not each change.
    if (result.hasChildNodes()) result.removeAttribute('aria-live');
    if (!(answer instanceof Error)) {
      fill(result, el('p', {class: 'hint'}, `Version ${answer.version}:`), contents(answer));
      return answer;
    }
    const refused = answer.status === 403;
    const text = `${refused ? 'The value is not shown' : 'Cannot read the value'}: ${answer.message}`;
    fill(result, el('p', {class: refused ? 'hint' : 'hint bad-text'}, text));
    if (refused) stop('Show the value');
    return null;
  };
  const start = () => {
    observer = whenGone(view, () => stop('Show the value'));
    following.set(name, new LiveValue(path, kind, read));
    button.textContent = 'Pause';
  };
  const toggle = () => (observer ? stop('Resume') : start());
  const button = el('button', {type: 'button', onclick: toggle}, 'Show the value');
  const view = el('div', {class: 'saved-value', 'data-own': name}, button, result);
  return view;
}
