// Begins here: what is asked when, and the address.

import {get, getText, repeat, repeatWhenOld} from './api.js';
import {find, tick} from './dom.js';
import {lockKeys, locksAddress, refreshLocks, wantLocks} from './locks.js';
import {showAlarm, showNodes, showSummary} from './nodes.js';

let lastIndex = -1; // of the log, when the cluster last answered
let life = null; // of the cluster
let more = null; // more.js, once it is there
let why = null; // why.js, once a key was opened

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
    showSummary(told, members);
    showNodes(members);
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
        if (key !== null && key !== undefined) why?.whyChanged(key);
      }
    },
  });
}

setInterval(() => {
  if (!document.hidden) tick();
}, 1000);

// --- The address: #/lock/KEY and #/locks?prefix=..; #nodes and the like are the browser's own

let opened = null; // the key in the address
let deep = false; // this page was left for the sheet, so Back closes it

async function openKey(word) {
  opened = word;
  if (word === null && !why) return;
  why = await import('./why.js');
  // Another one may have been opened meanwhile.
  why.showWhy(opened);
}

function route(event) {
  const [, place = '', rest = ''] = /^#\/([a-z]*)\/?([^]*)$/.exec(location.hash) ?? [];
  if (place === 'lock' && rest) {
    deep = event !== undefined;
    openKey(rest);
    return;
  }
  openKey(null);
  const isView = place === 'locks' || /^(#\/?)?$/.test(location.hash);
  if (isView && wantLocks(new URLSearchParams(rest.replace(/^\?/, '')))) {
    locks.now();
    if (event) find('#locks').scrollIntoView({block: 'nearest'});
  }
}

addEventListener('hashchange', route);
find('#why').addEventListener('close', () => {
  if (!location.hash.startsWith('#/lock/')) return;
  if (deep) history.back();
  else location.hash = locksAddress();
});

let typed = 0;
find('#locks-search').addEventListener('input', event => {
  clearTimeout(typed);
  const prefix = event.target.value;
  typed = setTimeout(() => {
    history.replaceState(null, '', locksAddress({prefix}));
    route();
  }, 150);
});
find('#locks-form').addEventListener('submit', event => {
  event.preventDefault();
  find('#locks-body .key')?.focus();
});
document.addEventListener('keydown', lockKeys);

wantLocks(new URLSearchParams());
route();
