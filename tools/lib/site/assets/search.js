// The search worker, in place of the theme's. That one ranks one word in a heading above all words in the text, and
// Material 8 has no setting for it. pages.py writes the sections, and loads Lunr first.
/* global lunr */
const [SETUP, READY, QUERY, RESULT] = [0, 1, 2, 3]; // The theme's types of messages.

let sections, index;
let vocabulary = new Map(); // The stem of each word in the manual.

const stem = word => vocabulary.get(word) ?? lunr.stemmer(new lunr.Token(word)).toString();
// "fail-over" is the same word as "failover".
const wordsOf = text => text.toLowerCase().replace(/-(?=overs?\b|alive|back\b)/g, '').match(/[a-z\d]+/g) ?? [];
const stemsOf = text => wordsOf(text).map(stem);

// A word of a query also finds the others in its group, with a lower score. Some are forms that the stemmer misses.
const SYNONYMS = [
  'actor entity grain singleton', 'member peer server node voter', 'persistent durable saved', 'max maximum limit',
  'config configuration setting option', 'cert certificate', 'ssl tls', 'auth authentication', 'k8s kubernetes',
  'fail failure crash dead dies', 'delete remove erase', 'timer reminder alarm', 'recover recovery', 'expire expiry',
  'safe safety', 'lose lost loss', 'hold held holder', 'handoff handover', 'stop terminate kill',
  'rebalance rebalancing', 'deploy deployment', 'deliver delivery', 'discover discovery', 'detect detector', 'add adding',
  'supervise supervisor', 'revoke revocation', 'subscribe subscription', 'child children', 'quickstart tutorial',
].map(stemsOf);

function setUp(docs) {
  sections = docs;
  const words = new Set(docs.flatMap(doc => wordsOf(`${doc.title} ${doc.text}`)));
  vocabulary = new Map([...words].map(word => [word, stem(word)]));
  index = lunr(builder => {
    builder.pipeline.reset();
    builder.searchPipeline.reset();
    builder.b(0.5); // Long sections, such as tables, lose less than by default.
    for (const [field, boost] of Object.entries({page: 0.5, title: 1, text: 1})) builder.field(field, {boost});
    sections.forEach((section, id) => {
      section.page = section.location.includes('#') ? sections[id - 1].page : section;
      section.sentences = section.text.split(/(?<=\.) |\n/);
      const [page, title, ...text] = [section.page.title, section.title, ...section.sentences].map(stemsOf);
      section.stems = text.map(sentence => ` ${[...page, '|', ...title, '|', ...sentence].join(' ')} `);
      builder.add({id, page, title, text: text.flat()}, {boost: section.boost});
    });
  });
}

// Returns the stems that a word of a query finds, each with its weight. The word may be incomplete.
function expand(word) {
  const longer = [...vocabulary.keys()].filter(other => other.startsWith(word)).map(stem);
  const synonyms = SYNONYMS.find(group => group.includes(stem(word))) ?? [];
  return new Map([...longer.map(term => [term, 0.3]), ...synonyms.map(term => [term, 0.6]), [stem(word), 1]]);
}

// Returns the HTML of a text, with the matches marked.
function highlight(text, matches) {
  return text.replace(/([a-z\d]+)|[<&]/gi, (token, word) =>
    !word ? `&#${token.charCodeAt(0)};` : matches(word) ? `<mark>${word}</mark>` : word);
}

// Returns a list of hits for each page, best first. The theme needs the page's own first section in each list.
function search(query) {
  const all = wordsOf(query.replaceAll('paxtor::', ''));
  const words = all.some(lunr.stopWordFilter) ? all.filter(lunr.stopWordFilter) : all;
  const pairs = all.slice(1).map((word, at) => ` ${stem(all[at])} ${stem(word)} `);
  const names = query.match(/--[\w-]+|\w+_\w+/g) ?? [];
  const expansions = words.map(expand);
  const found = sections.map(() => words.map(() => []));
  expansions.forEach((terms, at) => terms.forEach((weight, term) => {
    for (const {ref, score} of index.search(term)) found[ref][at].push({term: ` ${term} `, score: score * weight});
  }));
  sections.forEach((section, id) => {
    // A section scores as its best sentence, with the headings. Words in its other sentences count less.
    const scores = section.stems.map(stems => {
      const perWord = found[id].map(terms =>
        Math.max(0, ...terms.map(({term, score}) => stems.includes(term) ? score : score / 2)));
      const adjacent = pairs.filter(pair => stems.includes(pair)).length / all.length;
      return perWord.reduce((sum, score) => sum + score, 0) * (1 + adjacent);
    });
    const best = Math.max(...scores);
    const coverage = found[id].filter(terms => terms.length).length / words.length;
    const exact = names.filter(name => section.text.includes(name) || section.title.includes(name)).length;
    section.score = best * Math.sqrt(coverage) * (1 + 3 * exact);
    section.excerpt = section.sentences.slice(scores.indexOf(best)).join(' ').replace(/(^.{200}\S*) .+/, '$1 …');
    section.terms = Object.fromEntries(words.map((word, at) => [word, found[id][at].length > 0]));
  });
  const hits = sections.filter(section => section.score).sort((a, b) => b.score - a.score);
  const matches = word => expansions.some(terms => terms.has(stem(word.toLowerCase())));
  const show = ({location, title, excerpt, score, terms}) =>
    ({location, score, terms, title: highlight(title, matches), text: highlight(excerpt, matches)});
  return [...new Set(hits.map(hit => hit.page))]
    .map(page => [...new Set([...hits.filter(hit => hit.page === page), page])].map(show));
}

addEventListener('message', ({data: {type, data}}) => {
  if (type === SETUP) {
    setUp(data.docs);
    postMessage({type: READY});
  } else if (type === QUERY) {
    postMessage({type: RESULT, data: {items: index ? search(data) : []}});
  } else {
    throw new TypeError(`the theme sent the search an unknown message: ${type}`);
  }
});
