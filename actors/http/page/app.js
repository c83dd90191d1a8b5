// Begins here: what is asked when, and the address.

import {get, getText, repeat, repeatWhenOld} from './api.js';
import {find, tick} from './dom.js';
import {refreshLocks, wantLocks} from './locks.js';
import {showAlarm, showCluster} from './nodes.js';
import {searchAddress} from './words.js';

let lastIndex = -1; // of the log, when the cluster last answered
let life = null; // of the cluster
let more = null; // more.js, once it is there
// These are loaded when the address first asks for them.
const views = {why: null, type: null, search: null};

const overview = repeat(
  async () => {
    // The first one is answered by the node alone, so it tells of a lost cluster at once.
    const [, told, members] = await Promise.all([
      getText('readyz?lease'),
      get('cluster'),
      get('members'),
    ]);
    // All voters began anew: what is here is of another cluster.
    // A node that starts again tells null until it knows.
    if (told.cluster_id !== null) {
      if (life !== null && told.cluster_id !== life) location.reload();
      life = told.cluster_id;
    }
    showCluster(told, members);
    if (told.counts.last_index !== lastIndex) setOld();
    lastIndex = told.counts.last_index;
  },
  2000,
  error => {
    showAlarm(error);
    loadMore();
  },
);
const locks = repeatWhenOld(refreshLocks, 2000, '#locks');

function setOld() {
  locks.setOld();
  more?.setOld();
  views.search?.setOld();
}

let loading = false;

/// Loads the panels that the first picture does without.
async function loadMore() {
  if (loading) return;
  loading = true;
  try {
    more = await import('./more.js');
  } catch {
    loading = false; // The node has ended; it is asked again.
    return;
  }
  more.followEvents({
    broken: overview.now,
    news(events) {
      setOld();
      for (const {key} of events) {
        if (key !== null && key !== undefined) views.why?.whyChanged(key);
      }
    },
  });
}

setInterval(() => {
  if (!document.hidden) tick();
}, 1000);

// --- The address: the sheets #/key/KEY and #/type/TYPE, and below them #/search?prefix=.. or
// #/locks?order=..; #nodes and the like are the browser's own

const wanted = {why: null, type: null, search: null};
let below = '#/'; // the address of the page under a sheet

/// Gives `what` to the function `show` of a view. Null closes the view.
async function open(view, show, what) {
  wanted[view] = what;
  if (what === null && !views[view]) return;
  views[view] = await import(`./${view}.js`);
  // The address may have changed meanwhile.
  views[view][show](wanted[view]);
}

function route(event) {
  const [, place = '', rest = ''] = /^#\/([a-z]*)\/?([^]*)$/.exec(location.hash) ?? [];
  const key = place === 'key' && rest ? rest : null;
  const type = place === 'type' && rest ? rest : null;
  open('why', 'showWhy', key);
  open('type', 'showType', type);
  if (key !== null || type !== null) {
    // `deep`: this page was left for the sheet, so Back closes it.
    if (!history.state) history.replaceState({deep: event !== undefined}, '');
    return;
  }
  if (!/^(#\/|#?$)/.test(location.hash)) return;
  below = location.hash || '#/';
  const query = new URLSearchParams(rest.replace(/^\?/, ''));
  open('search', 'showSearch', place === 'search' ? query : null);
  if (event && place === 'search') scrollTo(0, 0);
  if (wantLocks(place === 'locks' ? query : new URLSearchParams())) locks.now();
  if (event && place === 'locks') find('#locks').scrollIntoView({block: 'nearest'});
}

addEventListener('hashchange', route);
for (const view of ['why', 'type']) {
  find(`#${view}`).addEventListener('close', ({target}) => {
    if (wanted[view] === null || target.open) return;
    if (history.state?.deep) history.back();
    else location.hash = below;
  });
}

const search = find('#search');
const listedKeys = () => [
  ...find(wanted.search ? '#found-body' : '#locks-body').querySelectorAll('th .key'),
];

let typed = 0;
function searchFor(address) {
  clearTimeout(typed);
  history.replaceState(null, '', address);
  route();
}

search.addEventListener('input', () => {
  clearTimeout(typed);
  typed = setTimeout(searchFor, 150, search.value ? searchAddress(search.value) : '#/');
});
find('#search-form').addEventListener('submit', event => {
  event.preventDefault();
  if (wanted.search?.get('prefix') === search.value) listedKeys()[0]?.focus();
  else searchFor(searchAddress(search.value));
});

// `/` finds, arrows move through the rows, Enter follows the link as everywhere.
document.addEventListener('keydown', event => {
  const typing = event.target.closest?.('input, textarea, select');
  if (event.key === '/' && !typing && !event.ctrlKey && !event.metaKey && !event.altKey) {
    event.preventDefault();
    search.focus();
    search.select();
    return;
  }
  if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return;
  const links = listedKeys();
  const at = links.indexOf(document.activeElement);
  if (at < 0 && document.activeElement !== search) return;
  event.preventDefault();
  const to = event.key === 'ArrowDown' ? Math.min(at + 1, links.length - 1) : at - 1;
  (links[to] ?? search).focus();
});

wantLocks(new URLSearchParams());
route();
