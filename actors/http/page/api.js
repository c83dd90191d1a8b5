// Questions to the node that served this page, and how often they are asked.

import {find, setClock} from './dom.js';
import {parseJson} from './words.js';

/// A question that was not answered. `status`: 0 if the node did not answer at all.
export class Unanswered extends Error {
  constructor(path, status, text) {
    super(text);
    this.path = path;
    this.status = status;
  }
}

const patience = 8000; // ms
const expected = 200; // ms that an answer may take, also while this machine is busy

/// What the node says of an error: its text, or the status alone.
function reason(status, body) {
  try {
    const told = JSON.parse(body);
    if (typeof told.error === 'string') return told.error;
    if (typeof told.error?.message === 'string') return told.error.message;
  } catch {
    // Not JSON: a proxy between has answered.
  }
  return body.length > 0 && body.length < 300 && !body.includes('<')
    ? body.trim()
    : `status ${status}`;
}

/// The text behind a path of this node.
export async function getText(path) {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), patience);
  try {
    const answer = await fetch(path, {signal: limit.signal});
    const body = await answer.text();
    if (!answer.ok) throw new Unanswered(path, answer.status, reason(answer.status, body));
    const date = Date.parse(answer.headers.get('date') ?? '');
    if (date) setClock(date);
    return body;
  } catch (error) {
    if (error instanceof Unanswered) throw error;
    throw new Unanswered(
      path,
      0,
      limit.signal.aborted ? 'it did not answer in time' : 'it cannot be reached',
    );
  } finally {
    clearTimeout(timer);
  }
}

/// A question of the API: get('locks', {prefix: 'stock/', limit: 50}).
export async function get(what, options = {}) {
  const given = Object.entries(options).filter(
    ([, value]) => value !== '' && value !== null && value !== undefined && value !== false,
  );
  const query = new URLSearchParams(
    given.map(([name, value]) => [name, value === true ? 1 : value]),
  );
  return parseJson(await getText(`api/v1/${what}${given.length > 0 ? `?${query}` : ''}`));
}

/// When to ask again: `period` after an answer, after errors ever later.
export const pause = (period, errors) =>
  errors === 0 ? period : Math.min(4000, Math.max(period, 1000) * 2 ** Math.min(errors - 1, 5));

/// Calls `ask` again and again while somebody looks at the page. Returns {now()}: ask at once.
/// `heard(error)`: after each call, null if it went well. An answer that took long is asked for less
/// often, so that a question about many things costs the node at most a twentieth of a core.
/// `rest`: how many times as long as such an answer the pause is.
export function repeat(ask, period, heard = () => {}, rest = 20) {
  let timer = 0;
  let running = false;
  let again = false;
  let errors = 0;
  const run = async () => {
    clearTimeout(timer);
    if (running) {
      again = true;
      return;
    }
    if (document.hidden) return;
    running = true;
    const start = performance.now();
    try {
      await ask();
      errors = 0;
      heard(null);
    } catch (error) {
      errors += 1;
      if (!(error instanceof Unanswered)) console.error(error);
      heard(error);
    }
    running = false;
    const took = performance.now() - start;
    const wait = pause(took > expected ? Math.max(period, rest * took) : period, errors);
    clearTimeout(timer);
    timer = setTimeout(run, again && errors === 0 ? Math.min(wait, 250) : wait);
    again = false;
  };
  document.addEventListener('visibilitychange', () => {
    if (!document.hidden) run();
  });
  run();
  return {now: run};
}

/// The same for what need not be asked for again before `setOld` is called. `panel`: looks stale while
/// there is no new answer for it.
export function repeatWhenOld(ask, period, panel) {
  let old = true;
  const poll = repeat(
    async () => {
      if (!old) return;
      old = false;
      try {
        await ask();
      } catch (error) {
        old = true;
        throw error;
      }
    },
    period,
    error => find(panel).classList.toggle('stale', Boolean(error)),
  );
  return {
    setOld() {
      old = true;
    },
    now() {
      old = true;
      poll.now();
    },
  };
}
