/* The console's behaviour.  Whatever comes from the database or the network becomes a text node, never HTML. */
'use strict';

const ROWS_SHOWN = 1000, RESULTS_SHOWN = 100, CELL_SHOWN = 2000, HISTORY_MAX = 50, POLL_MS = 5000, BLOB_MAX = 256 << 20;
const $ = id => document.getElementById(id);

/* el('td.null', {title: 'x'}, 'text', child): properties are set, not parsed. */
function el(spec, props, ...kids) {
  const [tag, ...classes] = spec.split('.');
  const e = document.createElement(tag);
  e.className = classes.join(' ');
  for (const [k, v] of Object.entries(props || {})) {
    if (k.startsWith('on')) e.addEventListener(k.slice(2), v);
    else if (k in e) e[k] = v;
    else e.setAttribute(k, v);
  }
  e.append(...kids.filter(k => k !== null && k !== undefined));
  return e;
}

const plural = (n, word) => n.toLocaleString('en') + ' ' + word + (n === 1 ? '' : 's');
const cutText = (s, n) => s.length > n ? s.slice(0, n) + '…' : s;

function duration(seconds) {
  if (seconds < 0.001) return (seconds * 1e6).toFixed(0) + ' µs';
  return seconds < 1 ? (seconds * 1e3).toFixed(seconds < 0.01 ? 2 : 1) + ' ms' : seconds.toFixed(2) + ' s';
}

function size(n) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let i = 0;
  for (; n >= 1000 && i < units.length - 1; i++) n /= 1000;
  return (i > 0 && n < 10 ? n.toFixed(1) : Math.round(n)) + ' ' + units[i];
}

/* --- talking to the node ------------------------------------------------------------------ */

// The node's URL without the user and password that the page's own may hold: fetch() refuses those, and sends them all
// the same.
const NODE = new URL('../', location.origin + location.pathname).href;

// By this the node knows that a page asks, which can show a refusal itself: no dialog of the browser's covers it.
const BY_PAGE = {'X-Requested-With': 'console'};

/* No answer, or a part of one: what was asked may have been done. */
class Unanswered extends Error {
  constructor(what = '') { super('The node cannot be reached' + (what && ': nobody knows whether ' + what) + '.'); }
}

const unanswered = e => { throw e.name === 'AbortError' ? e : new Unanswered(); };

/* The answer, if it is one to go on with. */
async function request(path, {headers, ...options} = {}) {
  const r = await fetch(NODE + path, {cache: 'no-store', headers: {...BY_PAGE, ...headers}, ...options}).catch(unanswered);
  if (r.status === 401 || r.status === 403) throw new NotAllowed();
  if (!r.ok) throw new Refused((await r.text().catch(unanswered)).trim() || r.statusText, r.status);
  return r;
}

const ask = async (path, options) => (await request(path, options)).text().catch(unanswered);
const askJson = async (path, options) => parseExact(await ask(path, options));

class NotAllowed extends Error {
  constructor() { super('Not allowed: this needs another user or permission.'); }
}

class Refused extends Error {
  constructor(text, status) {
    super(text + ' (' + status + ')');
    this.status = status;
    this.body = text;
  }
}

const postStatements = (endpoint, params, statements, signal, headers) => askJson('db/' + endpoint + '?' + params.join('&'), {
  method: 'POST', headers: {'Content-Type': 'application/json', ...headers}, body: JSON.stringify(statements), signal});

/* Keeps a statement of the console's own out of the statement statistics. */
const uncounted = statement => Array.isArray(statement) ? [uncounted(statement[0]), ...statement.slice(1)] : '/* nostats */ ' + statement;

/* Rows of one query on this node, for the console's own use. */
async function rowsOf(sql, ...args) {
  const a = await postStatements('query', ['level=none'], [uncounted([sql, ...args])]);
  const result = a.results[0] || {};
  if (a.error || result.error) throw new Error(a.error || result.error);
  return result.values || [];
}

function alertText(text) {
  $('alert').textContent = text || '';
  $('alert').hidden = !text;
}

/* Run f; what goes wrong is said at the top of the page. */
async function guarded(f) {
  try {
    await f();
    alertText('');
  } catch (e) {
    alertText(e.message);
  }
}

/* --- tables ------------------------------------------------------------------------------- */

/* A table for people to read: columns are texts, cells texts or nodes. */
function plainTable(caption, columns, rows) {
  return el('table', {}, el('caption.hidden', {}, caption),
    el('thead', {}, el('tr', {}, ...columns.map(c => el('th', {scope: 'col'}, c)))),
    el('tbody', {}, ...rows.map(r => el('tr', {}, ...r.map(v => el('td', {}, v instanceof Node ? v : String(v ?? '')))))));
}

function cell(v, numeric) {
  if (v === null) return el('td.null' + (numeric ? '.number' : ''), {}, 'NULL');
  if (Array.isArray(v)) {
    const shown = hex(v.slice(0, 48));
    return el('td.blob' + (v.length > 16 ? '.long' : ''), {title: 'A blob: its bytes in hexadecimal'},
      el('span', {}, 'blob, ' + plural(v.length, 'byte')), shown + (v.length > 48 ? '…' : ''));
  }
  if (typeof v === 'number' || v instanceof Digits) return el('td.number', {}, String(v));
  const s = String(v);
  if (s.length <= CELL_SHOWN) return el(s.length > 40 ? 'td.long' : 'td', {}, s);
  return el('td.long', {}, s.slice(0, CELL_SHOWN), el('span.cut', {}, '… ' + plural(s.length, 'character') + ' in all'));
}

/* Show so many things of n, and the next whenever the line is clicked that this gives. */
function inPieces(n, atOnce, word, show) {
  let shown = 0;
  const next = () => {
    show(shown, shown = Math.min(shown + atOnce, n));
    more.hidden = shown >= n;
    more.firstChild.textContent = 'Showing ' + shown.toLocaleString('en') + ' of ' + plural(n, word) + '.';
  };
  const more = el('div.more', {}, el('span'), el('button.link', {type: 'button', onclick: next}, 'Show more'));
  next();
  return more;
}

function dataTable(result) {
  const {columns, types = [], values = []} = result;
  const numeric = columns.map((_, i) => values.length > 0 &&
    values.slice(0, 50).every(r => r[i] === null || typeof r[i] === 'number' || r[i] instanceof Digits));
  const body = el('tbody');
  const more = inPieces(values.length, ROWS_SHOWN, 'row', (from, to) => body.append(...values.slice(from, to).map((row, n) =>
    el('tr', {}, el('td.row-number', {'aria-hidden': 'true'}, String(from + n + 1)), ...row.map((v, i) => cell(v, numeric[i])), el('td.rest')))));
  return [el('div.scroll', {tabIndex: 0, role: 'region', 'aria-label': 'Rows'},
    el('table.data', {}, el('thead', {}, el('tr', {}, el('td.row-number', {'aria-hidden': 'true'}),
      ...columns.map((c, i) => el('th' + (numeric[i] ? '.number' : ''), {scope: 'col'}, c, el('small', {}, types[i] || ''))), el('td.rest'))), body)), more];
}

function download(name, blob) {
  const url = URL.createObjectURL(blob);
  el('a', {href: url, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(url), 10000);
}

/* --- queries ------------------------------------------------------------------------------ */

/* Where a statement writes no rows, the node repeats the count of the last one that did. */
const definesOnly = sql => /^(?:CREATE|DROP|ALTER|ANALYZE|REINDEX|VACUUM|ATTACH|DETACH|PRAGMA)$/i.test(firstWord(sql));

function saveCsv(result, head, name, format) {
  const lost = csvLoses(result.values);
  download(name, new Blob([format(result.columns, result.values)], {type: 'text/csv'}));
  if (lost && !head.parentNode.querySelector('p[role=status]'))
    head.after(el('p.error', {role: 'status'}, 'The file may be no true copy: ' + lost + '. A backup keeps every value.'));
}

/* Not by navigator.clipboard, which a page that came by plain HTTP does not have. */
function copyJson(result, button) {
  const fill = e => {
    e.clipboardData.setData('text/plain', toJson(result.columns, result.values));
    e.preventDefault();
  };
  document.addEventListener('copy', fill);
  button.textContent = document.execCommand('copy') ? 'Copied' : 'The browser refuses to copy';
  document.removeEventListener('copy', fill);
  setTimeout(() => { button.textContent = 'Copy as JSON'; }, 2000);
}

/* place: of the statement among several, from 1; 0 if it is the only one. */
function resultCard(result, sql, place) {
  const card = plainCard(result, sql, place);
  if (Live.suits(sql) && !Connection.hasTemp) Live.offer(card, sql, place);
  return card;
}

function plainCard(result, sql, place) {
  const head = el('header', {}, el('code', {title: sql}, cutText(sql.replace(/\s+/g, ' '), 300)));
  const card = el('section.card.result', {'aria-label': 'Result'}, head);
  if (result.error) {
    head.append(el('span.badge.bad', {}, place ? 'error in statement ' + place : 'error'));
    card.append(el('p.error', {}, result.error));
  }
  if (result.columns) {
    const n = (result.values || []).length;
    head.append(el('span', {}, plural(n, 'row')));
    if (n > 0)
      head.append(el('button.link', {type: 'button', title: 'For spreadsheets: text never opens as a formula',
        onclick: () => saveCsv(result, head, 'result.csv', toSpreadsheetCsv)}, 'CSV'),
        el('button.link', {type: 'button', 'aria-live': 'polite', onclick: e => copyJson(result, e.target)}, 'Copy as JSON'),
        el('button.link', {type: 'button', title: 'For programs and .import: text is unchanged',
          onclick: () => saveCsv(result, head, 'result-exact.csv', toCsv)}, 'Exact CSV'));
    card.append(...dataTable(result));
  } else if (!result.error) {
    const none = definesOnly(sql);
    head.append(el('span', {}, controlOf(sql).kind ? 'done' : plural(none ? 0 : result.rows_affected || 0, 'row') + ' changed'));
    if (result.last_insert_id && result.rows_affected && inserts(sql)) head.append(el('span.muted', {}, 'last insert ID ' + result.last_insert_id));
  }
  if (result.time) head.append(el('span.muted', {}, duration(result.time)));
  return card;
}

/* Results with their statements, behind the earlier ones of the run.  But errors come before all others. */
function showResults(earlier, results) {
  if (results.some(([r]) => r.error)) {
    results = earlier.concat(results).sort(([a], [b]) => !!b.error - !!a.error);
    $('results').replaceChildren();
  }
  const place = el('span', {hidden: true});
  $('results').append(place);
  $('results').append(inPieces(results.length, RESULTS_SHOWN, 'result', (from, to) =>
    place.before(...results.slice(from, to).map(r => resultCard(...r)))));
}

let running = null;

function setRunning(controller) {
  running = controller;
  for (const id of ['run', 'tx-commit', 'tx-rollback']) $(id).disabled = controller !== null;
  $('cancel').hidden = controller === null;
}

/* "3 results, 1 error" */
function summary(results) {
  const errors = results.filter(r => r.error).length, rest = results.length - errors;
  return [rest > 0 || errors === 0 ? plural(rest, 'result') : '', errors > 0 ? plural(errors, 'error') : ''].filter(s => s).join(', ');
}

const MISTYPED = /syntax error$|^unrecognized token|^incomplete input|^no such /;

/* db/request is for those who may read and write.  Who may only write can still run what has no rows to show, and who may
 * only read whatever reads: that shows when it is run, as does what nobody could run. */
async function send(endpoint, params, statements, signal) {
  const to = e => Connection.post(e, params, statements, signal);
  try {
    return await to(endpoint);
  } catch (e) {
    if (!(e instanceof NotAllowed) || endpoint !== 'request') throw e;
    const mayRead = statements.some(sql => isQuery(sql) || /^PRAGMA$/i.test(firstWord(sql)));
    const written = mayRead ? null : await to('execute').catch(refusal => { if (!(refusal instanceof NotAllowed)) throw refusal; });
    if (written) return written;
    const a = await to('query'), errors = (a.results || []).filter(r => r.error);
    if (!a.error && statements.every(sql => controlOf(sql).kind)) return a; // a reader has transactions, too
    if (a.error || !errors.every(r => MISTYPED.test(r.error)) || !mayRead && errors.length === 0) throw e;
    return a;
  }
}

/* A connection stops at the first error, but reads do not depend on each other. */
async function sendReads(endpoint, params, statements, signal) {
  let results = [], time = 0, a;
  do {
    a = await send(endpoint, params, statements.slice(results.length), signal);
    results = results.concat(a.results || []);
    time += a.time || 0;
  } while (!a.error && a.results?.length > 0 && results.length < statements.length);
  return {...a, results, time};
}

/* The RELEASE that ends what the SAVEPOINT at a place begins; -1 if a COMMIT or ROLLBACK does, or nothing. */
function releaseOf(controls, at) {
  const open = [];
  for (let i = at; i < controls.length; i++) {
    const {kind, name} = controls[i], found = open.lastIndexOf(name);
    if (kind === 'commit' || kind === 'rollback') return -1;
    if (kind === 'savepoint') open.push(name);
    else if (kind === 'release' && found === 0) return i;
    else if (kind === 'release' && found > 0) open.length = found;
    else if (kind === 'rollbackTo' && found >= 0) open.length = found + 1;
  }
  return -1;
}

/* What the author of a text has in mind, whether or not it can be run.  leavesOpen: a transaction, behind its last statement.
 * lacksBegin: why that must not be run, if it counts on one that nothing has begun. */
function intentOf(statements) {
  const controls = statements.map(controlOf);
  let open = Transaction.state !== 'none', released = -1, savepoint = 0, stray = '';
  for (const [number, sql] of statements.entries()) {
    const {kind} = controls[number];
    if (endsTransaction(kind)) {
      if (!open) stray ||= 'statement ' + (number + 1) + ' has no transaction to ' + (kind === 'commit' ? 'commit' : 'roll back') + '. Run BEGIN first.';
      open = false;
      savepoint = 0;
    } else if (!open && number > released && /^SAVEPOINT$/i.test(firstWord(sql))) {
      released = releaseOf(controls, number);
      open = released < 0;
      if (open) savepoint = number + 1;
    } else if (number > released) {
      open ||= meansBegin(sql);
    }
  }
  const unreleased = savepoint ? 'the SAVEPOINT of statement ' + savepoint + ' opens no transaction. Roll back, and run BEGIN first.' : '';
  return {leavesOpen: open, lacksBegin: stray || unreleased};
}

/* What is sent together.  Nothing may stay of what follows a statement that failed: what was not copied must not be deleted.
 * So all are one transaction, but for those that cannot be in one, and for what its author takes back or leaves open: that
 * part is `undone`.  No statement is left out unless controlOf() knows all of it, or it comes before `from`. */
function parts(statements, from) {
  const out = [], controls = statements.map(controlOf), attached = new Set();
  let part = null, released = -1;
  statements.forEach((sql, number) => {
    if (number < from) return;
    const {kind, name} = controls[number], begun = part?.undone, outside = !begun && number > released;
    if (outside && kind === 'detach' && attached.delete(name)) { // the end of its request does that
      (out.at(-1).detaches ||= []).push({sql, number});
      part = null;
      return;
    }
    if (/^ATTACH$/i.test(firstWord(sql))) attached.add(databaseOf(sql));
    if (outside && kind === 'savepoint') released = releaseOf(controls, number);
    const begins = outside && (meansBegin(sql) || kind === 'savepoint' && released < 0);
    const alone = outside && /^(?:VACUUM|PRAGMA)$/i.test(firstWord(sql)) && !isQuery(sql);
    if (!part || begins || alone) out.push(part = {first: number, transaction: !begins && !alone, undone: begins, list: []});
    if (begun && kind === 'commit') {
      Object.assign(part, {transaction: true, undone: false});
      if (controls[part.first].kind === 'begin') part.list.shift();
    } else {
      part.list.push({sql, number});
    }
    if (alone || begun && (kind === 'commit' || kind === 'rollback')) part = null;
  });
  return out.filter(p => p.list.length > 0);
}

/* All requests of a run.  What belongs to a transaction that is open before it, or stays open after it, is `within` that. */
function plan(statements, reads) {
  const all = statements.map((sql, number) => ({sql, number})), kindAt = ({sql}) => controlOf(sql).kind;
  const from = Transaction.state === 'none' ? 0 : all.findIndex(s => endsTransaction(kindAt(s))) + 1 || all.length;
  const rest = parts(statements, from), last = rest.at(-1);
  const opens = last?.undone && kindAt(last.list[0]) === 'begin' && kindAt(last.list.at(-1)) !== 'rollback';
  if (reads && from === 0 && !opens) return [{first: 0, transaction: false, list: all}];
  const opened = opens ? rest.pop().list : [];
  return [...partsWithin(all.slice(0, from)), ...rest, ...partsWithin(opened)];
}

/* The answer for a part, with a result for each statement that was run.  One that is to be undone stands behind a BEGIN of
 * ours: should its author's fail, all else would commit by itself. */
async function sendPart(endpoint, params, part, only, signal) {
  if (part.within) return Transaction.sendPart(endpoint, params, part, signal);
  const texts = part.list.map(s => s.sql);
  if (!part.undone && !part.transaction) return sendReads(endpoint, params, texts, signal);
  if (!part.undone) return send(endpoint, only ? params : [...params, 'transaction'], texts, signal);
  const replaces = controlOf(texts[0]).kind === 'begin';
  const a = await send(endpoint, params, ['BEGIN', ...texts.slice(replaces ? 1 : 0)], signal);
  if (!replaces) a.results?.shift();
  return a;
}

const nothingFrom = from => from === 0 ? 'Nothing was done' : 'Nothing from statement ' + (from + 1) + ' on was done';

/* An error of a whole request.  Only of some is it sure that nothing was done. */
function refused(part, error) {
  if (!/disallowed pragma|constraint failed|rolled back|ends with its request/.test(error)) return error;
  const first = part.first + 1, last = part.list.at(-1).number + 1;
  return nothingFrom(part.first) + ', as ' + (last > first ? 'statements ' + first + ' to ' + last : 'statement ' + first) + ' failed: ' + error + '.';
}

/* What an error among the results of a part means for other statements; empty if nothing. */
function failure(part, next, results) {
  const failed = results.findIndex(r => r.error);
  if (failed < 0 || !next && (!part.transaction || part.list.at(-1).number === 0)) return '';
  const from = part.transaction ? part.first : next.first, number = part.list[failed].number + 1;
  return nothingFrom(from) + ', as statement ' + number + ' failed.';
}

/* What is set for a while, and no data as user_version is, which may say how far a migration has come. */
const SWITCHES = ['foreign_keys', 'ignore_check_constraints', 'recursive_triggers', 'legacy_alter_table',
  'case_sensitive_like', 'reverse_unordered_selects', 'automatic_index'];

/* Which of them a PRAGMA sets; empty if none. */
function settingOf(sql) {
  const words = [...tokens(sql)];
  if (words[2] === '.') words.splice(1, 2);
  const [pragma, name = '', sign] = words;
  return /^PRAGMA$/i.test(pragma) && /^[=(]$/.test(sign) && SWITCHES.find(s => s === bareName(name)) || '';
}

/* What one of them is on this connection, 'ON' or 'OFF'; empty if that cannot be found out. */
async function switchState(name) {
  const sql = name === 'case_sensitive_like' ? "SELECT 'a' NOT LIKE 'A'" : 'PRAGMA ' + name; // which tells nothing
  const a = await send('query', ['level=weak'], [sql]).catch(() => ({}));
  return ['OFF', 'ON'][a.results?.[0]?.values?.[0]?.[0]] || '';
}

/* The last statement of some parts that sets each, by name. */
const switchesOf = some => new Map(some.filter(p => !p.within)
  .flatMap(p => p.list.map(s => [settingOf(s.sql), s.sql])).filter(([name]) => name));

/* A run that fails sets them back, as foreign keys around the altering of a table.  Where it is
 * not known how they were, the rest of the text may say so.  unsure: what was sent may still be run.  Gives what to say. */
async function setBack(were, done, left, unsure, run) {
  const later = switchesOf(left.filter(p => !p.transaction && !p.undone));
  let text = '';
  for (const [name, sql] of switchesOf(done)) {
    const was = were.get(name), back = was ? 'PRAGMA ' + name + '=' + was : later.get(name);
    if (was && !unsure && was === await switchState(name)) continue;
    const error = back && await run(back).then(a => a.results?.[0]?.error || a.error, failed => failed.message);
    if (back) text += ' ' + back + (error ? ' failed, too: ' + error : was ? ' has set it back.' : ' was run all the same.');
    if (!back || error) text += ' ' + sql + ' may still apply on this page.';
  }
  return text;
}

/* What to say of an error, and of a write that may have been carried out all the same. */
function outcomeOf(e, reads, what) {
  if (e.name === 'AbortError') return reads ? 'Cancelled.'
    : 'Cancelled, but ' + what + ' may be carried out all the same if it finishes before the cancel arrives. Check the data.';
  return (e instanceof Unanswered && !reads ? new Unanswered(what + ' was carried out') : e).message;
}

const selection = () => $('sql').value.slice($('sql').selectionStart, $('sql').selectionEnd);

function showWhatRuns() {
  $('run-what').textContent = selection() ? 'Run selection' : 'Run';
}

/* As if it were typed over all that is there, so that Ctrl-Z brings that back. */
function replaceText(sql) {
  $('sql').focus();
  $('sql').select();
  if (!document.execCommand('insertText', false, sql)) {
    if ($('sql').value.trim()) remember($('sql').value.trim());
    $('sql').value = sql;
    Editor.paint();
  }
  showWhatRuns();
}

/* Only some choices mean something together. */
function showChoices() {
  $('level').disabled = $('endpoint').value === 'execute';
  $('limit').disabled = $('endpoint').value === 'query';
  $('freshness-label').hidden = $('level').disabled || $('level').value !== 'none';
  $('strict-label').hidden = $('freshness-label').hidden || !$('freshness').value;
}

function chosenParams(endpoint, reads) {
  const params = ['timings', 'blob_array', 'exact'];
  if (endpoint !== 'execute') params.push('level=' + $('level').value);
  if (!$('freshness-label').hidden && $('freshness').value) params.push('freshness=' + $('freshness').value);
  if (!$('strict-label').hidden && $('strict').checked) params.push('freshness_strict');
  // A write holds up all others, and goes on when nobody waits for it any more.
  if (!reads && $('limit').value) params.push('db_timeout=' + $('limit').value);
  return params;
}

/* Why must nothing of a run be sent?  Empty if it may. */
function whyRefused(statements, todo, reads, {lacksBegin}) {
  if (reads && !todo.some(p => p.within)) return lacksBegin;
  return whyUnclear(statements) || Transaction.whyNot(statements[0]) || lacksBegin || whyApart(todo.filter(p => !p.within));
}

/* Run what the editor has, or what a button stands for. */
async function run(button = '') {
  const text = button || selection() || $('sql').value, statements = splitStatements(text);
  if (running) return;
  if (statements.length === 0) {
    $('results').replaceChildren(); // nobody takes them for the answer to this
    $('outcome').className = 'outcome';
    $('outcome').textContent = text.trim() ? 'There is no statement, only a comment.' : selection() ? 'Only blanks are selected.' : '';
    return;
  }
  const wanted = $('endpoint').value, reads = wanted === 'query' || wanted === 'request' && statements.every(isQuery);
  const endpoint = reads ? 'query' : wanted, params = chosenParams(endpoint, reads);
  const todo = plan(statements, reads), intent = intentOf(statements), refusal = whyRefused(statements, todo, reads, intent);
  if (refusal) {
    $('results').replaceChildren();
    $('outcome').className = 'outcome error';
    $('outcome').textContent = 'Nothing was run: ' + refusal;
    if (intent.leavesOpen) Transaction.expectOpen();
    return;
  }
  const controller = new AbortController();
  const begun = performance.now(), were = new Map();
  let all = [], shown = [], time = 0, begunParts = 0;
  const undo = unsure => setBack(were, todo.slice(0, begunParts), todo.slice(begunParts), unsure, sql => send(endpoint, params, [sql]));
  setRunning(controller);
  $('outcome').className = 'outcome';
  $('outcome').textContent = 'Running …';
  if (!button) remember(text.trim());
  try {
    for (const name of switchesOf(reads ? [] : todo).keys()) were.set(name, await switchState(name));
    for (const [i, part] of todo.entries()) {
      begunParts = i + 1;
      const a = await sendPart(endpoint, params, part, statements.length === 1, controller.signal)
        .finally(() => part.within || Connection.rollback()); // an error may have skipped the part's own end
      const results = a.results || [], failed = failure(part, todo[i + 1], results);
      if (all.length === 0) $('results').replaceChildren(); // they are of what ran before
      const kept = results.map((r, n) => [r, part.list[n].sql, statements.length > 1 ? part.list[n].number + 1 : 0])
        .filter(([r]) => !failed || !part.transaction || r.error); // the others were taken back
      showResults(shown, kept);
      shown = shown.concat(kept);
      all = all.concat(results);
      time += a.time || 0;
      if (failed || a.error) throw new Error(failed || refused(part, a.error));
    }
    const took = (performance.now() - begun) / 1000;
    const stays = !reads && all.some(r => r.error) ? await undo(false).then(text => text && '.' + text) : '';
    if (all.length === 0) $('results').replaceChildren();
    if (all.some(r => r.error)) $('outcome').className = 'outcome error';
    $('outcome').textContent = summary(all) + ' in ' + duration(time || took) +
      (took > 2 * (time || took) + 0.05 ? ', ' + duration(took) + ' with the network' : '') + stays;
  } catch (e) {
    $('outcome').className = 'outcome error';
    $('outcome').textContent = outcomeOf(e, reads, all.length > 0 ? 'the rest' : 'it');
    if (all.length === 0) $('results').replaceChildren();
    if (!reads) $('outcome').append(await undo(e instanceof Unanswered || e.name === 'AbortError'));
  } finally {
    if (intent.leavesOpen) Transaction.expectOpen();
    setRunning(null);
  }
  // As the leader has it: this node may not have applied the change yet.
  if (all.length > 0 && statements.some(sql => definesOnly(sql) || controlOf(sql).kind === 'commit')) Editor.learn('weak');
}

/* --- the first visit ------------------------------------------------------------------------ */

const EXAMPLE = `CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, born INTEGER);
INSERT INTO people (name, born) VALUES ('Ada Lovelace', 1815), ('Alan Turing', 1912);
SELECT * FROM people ORDER BY born;`;

/* Until something has been run in this browser.  A database that is in use is only read. */
function showExample() {
  const [table] = Editor.names.tables.values();
  $('example-sql').textContent = table ? 'SELECT * FROM ' + asWritten(table.name) + ' LIMIT 10;' : EXAMPLE;
  $('example').hidden = Past.known;
}

/* --- history: in the browser only ---------------------------------------------------------- */

const Past = {
  list: [],
  known: false, // there is a history, if only one that was cleared
  load() {
    try {
      const kept = JSON.parse(localStorage.getItem('rqlite-history'));
      this.known = kept !== null;
      if (Array.isArray(kept)) this.list = kept.filter(s => typeof s === 'string').slice(0, HISTORY_MAX);
    } catch { /* none */ }
    this.show();
  },
  save() {
    this.known = true;
    showExample();
    try { localStorage.setItem('rqlite-history', JSON.stringify(this.list)); } catch { /* full, or private */ }
    this.show();
  },
  show() {
    $('history').replaceChildren(...this.list.map(sql => el('li', {}, el('button', {type: 'button', title: cutText(sql, 1000),
      onclick: () => { $('history-menu').open = false; replaceText(sql); }}, sql.replace(/\s+/g, ' ')))));
    $('history-none').hidden = this.list.length > 0;
    $('history-clear').hidden = this.list.length === 0;
  },
};

function remember(sql) {
  if (sql.length > 20000) return;
  Past.list = [sql, ...Past.list.filter(s => s !== sql)].slice(0, HISTORY_MAX);
  Past.save();
}

/* --- schema -------------------------------------------------------------------------------- */

let schema = [];

async function loadSchema() {
  const rows = await rowsOf("SELECT type, name, tbl_name, sql FROM sqlite_master " +
    "WHERE name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY type = 'view', name");
  schema = rows.map(([type, name, table, sql]) => ({type, name, table, sql}));
  listSchema();
}

function listSchema() {
  const wanted = $('schema-filter').value.toLowerCase();
  const current = document.querySelector('#schema-list [aria-current=true]')?.dataset.name;
  const shown = schema.filter(s => (s.type === 'table' || s.type === 'view') && s.name.toLowerCase().includes(wanted));
  $('schema-list').replaceChildren(...shown.map(s => {
    const b = el('button', {type: 'button', onclick: () => guarded(() => showTable(s))}, s.name,
      s.type === 'view' ? el('span.badge', {}, 'view') : null);
    b.dataset.name = s.name;
    b.setAttribute('aria-current', s.name === current);
    return el('li', {}, b);
  }));
  if (shown.length === 0) $('schema-list').append(el('li.muted.empty', {}, schema.length ? 'None of that name.' : 'No tables yet.'));
}

async function showTable(s) {
  for (const b of $('schema-list').querySelectorAll('button')) b.setAttribute('aria-current', b.dataset.name === s.name);
  $('schema-detail').replaceChildren(); // what follows fails for a broken view
  const [columns, keys, indexes] = await Promise.all([
    rowsOf('SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(?)', s.name),
    rowsOf('SELECT "from", "table", "to", on_update, on_delete FROM pragma_foreign_key_list(?)', s.name),
    rowsOf('SELECT l.name, l."unique", l.origin, l.partial, group_concat(coalesce(i.name, \'(expression)\'), \', \') ' +
      'FROM pragma_index_list(?) l JOIN pragma_index_info(l.name) i GROUP BY l.seq ORDER BY l.seq', s.name)]);
  const keyIsRowid = !indexes.some(([, , origin]) => origin === 'pk'); // any other key takes NULL
  const count = el('span.muted');
  const out = [
    el('div.bar', {}, el('h2', {}, s.name), s.type === 'view' ? el('span.badge', {}, 'view') : null, count, el('span.space'),
      el('button', {type: 'button', onclick: () => guarded(async () => {
        const [[n]] = await rowsOf('SELECT count(*) FROM ' + quoteName(s.name));
        count.textContent = plural(n, 'row');
      })}, 'Count rows'),
      el('button.primary', {type: 'button', onclick: () => browse(s.name)}, 'Browse')),
    el('h3', {}, 'Columns'),
    el('div.card.scroll', {}, plainTable('Columns of ' + s.name, ['Name', 'Type', 'Null', 'Default', 'Key'],
      columns.map(([name, type, notNull, dflt, pk, hidden]) => [name, type || '–',
        notNull || pk && keyIsRowid && type.toUpperCase() === 'INTEGER' ? 'no' : 'yes',
        hidden > 1 ? 'generated' : dflt ?? '', pk ? 'primary' + (pk > 1 ? ' ' + pk : '') : '']))),
  ];
  if (indexes.length > 0)
    out.push(el('h3', {}, 'Indexes'), el('div.card.scroll', {}, plainTable('Indexes', ['Name', 'Columns', 'Unique', 'Made by'],
      indexes.map(([name, unique, origin, partial, names]) => [name, names + (partial ? ' (partial)' : ''), unique ? 'yes' : 'no',
        {c: 'CREATE INDEX', u: 'UNIQUE', pk: 'PRIMARY KEY'}[origin] || origin]))));
  if (keys.length > 0)
    out.push(el('h3', {}, 'Foreign keys'), el('div.card.scroll', {}, plainTable('Foreign keys', ['Column', 'Refers to', 'On update', 'On delete'],
      keys.map(([from, table, to, update, del]) => [from, table + (to === null ? '' : ' (' + to + ')'), update, del]))));
  const texts = [s, ...schema.filter(t => t.table === s.name && t.sql && (t.type === 'index' || t.type === 'trigger'))];
  out.push(el('h3', {}, 'SQL'), el('div.card', {}, el('pre', {tabIndex: 0}, texts.map(t => t.sql + ';').join('\n\n'))));
  $('schema-detail').replaceChildren(...out);
}

function browse(name) {
  select('query');
  if (running) { // its result would stand under the new text
    $('outcome').textContent = 'Still running … Wait for it, or cancel it, and then browse.';
    return;
  }
  replaceText('SELECT * FROM ' + quoteName(name) + ' LIMIT 100');
  run();
}

/* --- nodes --------------------------------------------------------------------------------- */

/* Entries that each peer has yet to confirm, as far as this node (the leader, then) knows. */
function parseLags(metrics) {
  const out = new Map();
  for (const m of metrics.matchAll(/^rqlite_raft_peer_lag_entries\{peer="((?:[^"\\]|\\.)*)"\} (\d+)$/gm))
    out.set(m[1].replace(/\\(.)/g, (_, c) => c === 'n' ? '\n' : c), Number(m[2]));
  return out;
}

/* A follower knows only its own lease and the others' periods. */
async function loadReadLeases() {
  const {holders = []} = await askJson('status?key=store.read_lease').catch(() => ({}));
  const rows = holders.map(h => [el('strong', {}, h.id), duration(h.period_seconds),
    h.held === undefined ? 'known to the leader' : h.held ? 'in ' + duration(h.expires_in_seconds) : el('span.badge.bad', {}, 'expired'),
    h.expiries ?? '–', h.commits ? duration(h.delay_seconds / h.commits) : '–']);
  $('read-leases').replaceChildren(...rows.length ? [el('h2', {}, 'Read leases'), el('div.card.scroll', {},
    plainTable('Read leases', ['Holder', 'Period', 'Expires', 'Expiries', 'Mean delay of a write'], rows))] : []);
}

async function loadNodes() {
  const [{nodes}, lag] = await Promise.all([askJson('nodes?nonvoters&ver=2'), ask('metrics').then(parseLags).catch(() => new Map()), loadReadLeases()]);
  const badge = (text, kind) => el('span.badge.' + kind, {}, text), unseen = nodes.some(n => n.leader) ? 'known to the leader' : '–';
  $('nodes').replaceChildren(el('div.card.scroll', {}, plainTable('Nodes of the cluster',
    ['Node', 'Role', 'Reachable', 'HTTP', 'Raft', 'Answers in', 'Behind', 'Version'],
    nodes.map(n => [el('strong', {}, n.id),
      n.leader ? badge('Leader', 'good') : n.voter ? badge('Voter', 'info') : badge('Read replica', 'warn'),
      n.reachable ? badge('yes', 'good') : el('span', {}, badge('no', 'bad'), ' ', el('span.error', {}, n.error || '')),
      n.api_addr && /^https?:/.test(n.api_addr) ? el('a', {href: n.api_addr + '/console/', rel: 'noreferrer'}, n.api_addr) : '–',
      n.addr, n.reachable && n.time !== undefined ? duration(n.time) : '–',
      n.leader ? '–' : lag.has(n.id) ? plural(lag.get(n.id), 'entry').replace('entrys', 'entries') : unseen,
      n.version || '–']))));
}

/* --- status -------------------------------------------------------------------------------- */

function figureCard(title, rows) {
  return el('div.card', {}, el('h3', {}, title), el('dl', {},
    ...rows.filter(([, v]) => v !== undefined && v !== null && v !== '').flatMap(([k, v]) => [el('dt', {}, k), el('dd', {}, String(v))])));
}

const CERTIFICATE_WARNING_DAYS = 21; // as in the node's log

const number = v => typeof v === 'number' ? v.toLocaleString('en') : v;

/* Why the node has no leader, by the last line of its checks: the one that failed. */
async function whyNoLeader() {
  try {
    await ask('readyz');
  } catch (e) {
    if (!(e instanceof NotAllowed)) return e.message.split('\n').pop().replace(/^\[\+\]| \(503\)$/g, '');
  }
  return '';
}

/* The leader's view of the cluster, and this node's certificates and backups. */
function healthCard(status) {
  const health = status.store?.health || {}, spare = health.spare_voters;
  const certificates = (status.certificates || []).filter(c => !c.obsolete).sort((a, b) => a.expires_unix - b.expires_unix);
  const expiryDays = Math.min(health.certificate_seconds ?? Infinity, (certificates[0]?.expires_unix ?? Infinity) - Date.now() / 1000) / 86400;
  const problems = [
    health.split && 'The cluster is split: another one has the same members.',
    spare <= 0 && health.voters > 1 && (spare < 0 ? 'Too few voters are healthy for writes.' : 'One more failure would stop writes.'),
    ...[['missing_voters', 'Not responding'], ['full_voters', 'Out of space'], ['lagging_voters', 'Lagging'], ['wrong_clocks', 'Wrong clock']]
      .map(([key, text]) => health[key]?.length && text + ': node ' + health[key].join(', ') + '.'),
    expiryDays < CERTIFICATE_WARNING_DAYS && (expiryDays > 0 ? 'A certificate expires soon.' : 'A certificate has expired.'),
    status.auto_backups?.last_error && 'The last backup failed: ' + status.auto_backups.last_error,
  ].filter(Boolean);
  const card = figureCard('Health', [['Voters', health.voters ?? 'unknown without a leader'], ['Voters that can fail', spare && Math.max(spare, 0)],
    ['First certificate expiry here', certificates[0]?.expires]]);
  card.append(...problems.map(text => el('p.error', {}, text)));
  return card;
}

async function loadStatus() {
  const text = await ask('status?pretty');
  const s = parseExact(text), store = s.store || {}, raft = store.raft || {}, db = store.sqlite3 || {};
  const pool = (db.conn_pool_stats || {}).ro || {}, leader = (store.leader || {}).node_id;
  const why = leader ? '' : await whyNoLeader();
  const own = /\bforeign_keys=(\d)/.exec(Connection.settings);
  $('figures').replaceChildren(
    healthCard(s),
    figureCard('Node', [['ID', store.node_id], ['Up since', s.node && new Date(s.node.start_time).toLocaleString()], ['Up for', s.node && s.node.uptime.replace(/\.\d+s$/, 's')],
      ['Version', s.build.version], ['Host', s.os.hostname], ['Threads', s.runtime.num_goroutine]]),
    figureCard('Raft', [['State', raft.state], ['Term', number(raft.term)], ['Leader', leader || 'none'], ['Why none', why],
      ['Committed', number(raft.commit_index)], ['Applied', number(raft.applied_index)],
      ['Last contact', raft.state === 'Leader' ? 'leader itself' : raft.last_contact], ['Other voters', raft.num_peers],
      ['Read lease', store.read_lease?.period_seconds ? store.read_lease.reason || 'held' : '']]),
    figureCard('Database', [['Where', db.path === ':memory:' ? 'in memory' : db.path], ['Size', db.db_size === undefined ? '' : size(db.db_size)],
      ['SQLite WAL', db.wal_size === undefined ? '' : size(db.wal_size)], ['SQLite', db.version], ['Foreign keys', db.fk_constraints],
      ['Foreign keys on this page', own && ['disabled', 'enabled'][own[1]]],
      ['Readers', pool.open_connections === undefined ? '' : pool.in_use + ' of ' + pool.open_connections + ' busy']]),
    figureCard('On disk', [['Data directory', store.dir], ['Size', store.dir_size === undefined ? '' : size(store.dir_size)],
      ['Raft log', raft.log_size === undefined ? '' : size(raft.log_size)],
      ['Last snapshot at', raft.last_snapshot_index === 0 ? 'none yet' : number(raft.last_snapshot_index)]]));
  $('status-raw').textContent = text;
}

/* --- the head ------------------------------------------------------------------------------ */

async function loadHead() {
  let store = {}, build = {};
  try {
    const s = await askJson('status');
    store = s.store || {};
    build = s.build || {};
  } catch (e) {
    maySeeNode = !(e instanceof NotAllowed);
    $('not-seen').hidden = maySeeNode;
    $('raft-state').className = maySeeNode ? 'badge bad' : 'badge';
    $('raft-state').textContent = maySeeNode ? 'unreachable' : 'not shown';
    return;
  }
  const state = store.open ? (store.raft || {}).state || 'unknown' : 'not open';
  const kind = {Leader: 'good', Follower: 'info', Candidate: 'warn'}[state] || 'bad';
  $('node-id').textContent = store.node_id || '–';
  if ($('raft-state').textContent !== state) $('raft-state').textContent = state;
  $('raft-state').className = 'badge ' + kind;
  $('leader-id').textContent = (store.leader || {}).node_id || 'none';
  $('version').textContent = build.version || '–';
  document.title = (store.node_id ? store.node_id + ' · ' : '') + 'rqlited console';
}

/* --- backup and restore --------------------------------------------------------------------- */

function backupUrl() {
  const form = document.querySelector('input[name=form]:checked').value;
  const params = form ? [form] : [];
  const tables = $('backup-tables').value.trim();
  if (form === 'fmt=sql' && tables) params.push('tables=' + tables.split(/\s*,\s*/).map(encodeURIComponent).join(','));
  if ($('backup-gzip').checked) params.push('compress');
  if ($('backup-local').checked) params.push('noleader');
  const name = 'backup-' + new Date().toISOString().slice(0, 19).replaceAll(':', '') +
    (form === 'fmt=sql' ? '.sql' : '.sqlite') + ($('backup-gzip').checked ? '.gz' : '');
  return ['db/backup' + (params.length ? '?' + params.join('&') : ''), name];
}

/* By a request of ours, so that a refusal can be told.  What is too large for the browser's memory is left to its downloads. */
async function backup() {
  const [path, name] = backupUrl();
  const r = await request(path);
  if (Number(r.headers.get('Content-Length')) > BLOB_MAX) {
    await r.body.cancel();
    el('a', {href: NODE + path, download: name, referrerpolicy: 'no-referrer'}).click();
    return;
  }
  download(name, await r.blob());
}

const SQLITE_MAGIC = 'SQLite format';

async function fileKind(file) {
  let head = await file.slice(0, 16).text();
  if (head.startsWith('\x1f')) {
    const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
    const {value} = await reader.read().catch(() => { throw new Error(file.name + ' is not a valid gzip file.'); });
    head = new TextDecoder().decode(value);
    reader.cancel().catch(() => { /* the node checks the rest */ });
  }
  return head.startsWith(SQLITE_MAGIC) ? 'sqlite' : 'sql';
}

async function chosen() {
  const file = $('restore-file').files[0];
  $('restore').disabled = true;
  $('restore-outcome').textContent = '';
  $('restore-what').textContent = '';
  if (!file) return;
  const kind = await fileKind(file);
  const what = {sqlite: 'a SQLite database', sql: 'SQL text'}[kind];
  $('restore-what').textContent = file.name + ', ' + size(file.size) + ', ' + what;
  $('restore').disabled = file.size === 0;
}

function upload(file, kind) {
  return new Promise((resolve, reject) => {
    const x = new XMLHttpRequest();
    x.open('POST', '../db/load?timings');
    for (const [name, value] of Object.entries(BY_PAGE)) x.setRequestHeader(name, value);
    x.setRequestHeader('Content-Type', kind === 'sqlite' ? 'application/octet-stream' : 'text/plain');
    x.upload.onprogress = e => {
      if (e.lengthComputable) $('restore-progress').value = e.loaded / e.total;
    };
    x.onload = () => {
      if (x.status === 401 || x.status === 403) { reject(new NotAllowed()); return; }
      if (x.status !== 200) { reject(new Error((x.responseText.trim() || x.statusText) + ' (' + x.status + ')')); return; }
      const a = parseExact(x.responseText), error = a.error || a.results?.find(r => r.error)?.error;
      const stays = kind === 'sql' && !a.error ? '. What ran before this stays, unless it was in a transaction that the text had not yet committed.' : '';
      if (error) reject(new Error(error + stays)); else resolve(a);
    };
    x.onerror = () => reject(new Unanswered('the file was loaded'));
    x.send(file);
  });
}

async function restore() {
  const file = $('restore-file').files[0], out = $('restore-outcome');
  if (!file) return;
  if (Transaction.state !== 'none') throw new Error('End the transaction first: a file is loaded outside it, for good.');
  const kind = await fileKind(file);
  $('confirm-text').textContent = kind === 'sqlite'
    ? file.name + ' becomes the whole database, on every node. All that is in it now is lost.'
    : 'The statements of ' + file.name + ' are run on the database, on every node.';
  $('confirm').returnValue = 'no';
  $('confirm').showModal();
  await new Promise(resolve => $('confirm').addEventListener('close', resolve, {once: true}));
  if ($('confirm').returnValue !== 'yes') return;
  $('restore').disabled = true;
  $('restore-progress').hidden = false;
  out.className = '';
  out.textContent = 'Loading …';
  try {
    const a = await upload(file, kind);
    out.textContent = 'Loaded' + (a.time ? ' in ' + duration(a.time) : '') + '.';
  } catch (e) {
    out.className = 'error';
    out.textContent = e.message;
  } finally {
    $('restore').disabled = false;
    $('restore-progress').hidden = true;
    $('restore-progress').value = 0;
    Editor.learn('weak');
  }
}

/* --- tabs ------------------------------------------------------------------------------------ */

const tabs = [...document.querySelectorAll('[role=tab]')];
const nameOf = tab => tab.id.slice(4);
const loaders = {schema: loadSchema, activity: () => Activity.poll(true), applications: () => Applications.poll(true),
  nodes: loadNodes, status: loadStatus};
let current = 'query', maySeeNode = true;

function select(name, focus) {
  current = tabs.some(t => nameOf(t) === name) ? name : 'query';
  for (const t of tabs) {
    const on = nameOf(t) === current;
    t.setAttribute('aria-selected', on);
    t.tabIndex = on ? 0 : -1;
    $('panel-' + nameOf(t)).hidden = !on;
    if (on && focus) t.focus();
  }
  history.replaceState(null, '', '#' + current);
  alertText('');
  if (loaders[current]) guarded(loaders[current]);
}

function onTabKey(e) {
  const shown = tabs.filter(t => !t.hidden), i = shown.indexOf(e.target);
  const to = {ArrowRight: i + 1, ArrowLeft: i - 1, Home: 0, End: shown.length - 1}[e.key];
  if (to === undefined) return;
  e.preventDefault();
  select(nameOf(shown[(to + shown.length) % shown.length]), true);
}

/* --- putting it together ---------------------------------------------------------------------- */

function showTheme() {
  const name = Theme.get();
  $('theme').textContent = {auto: '◐ Auto', light: '☀ Light', dark: '☾ Dark'}[name];
  $('theme').setAttribute('aria-label', 'Colours: ' + name);
}

function begin() {
  for (const t of tabs) {
    t.addEventListener('click', () => select(nameOf(t)));
    t.addEventListener('keydown', onTabKey);
  }
  window.addEventListener('hashchange', () => select(location.hash.slice(1)));
  $('theme').addEventListener('click', () => {
    Theme.set(Theme.order[(Theme.order.indexOf(Theme.get()) + 1) % Theme.order.length]);
    showTheme();
  });
  showTheme();

  $('sql-form').addEventListener('submit', e => { e.preventDefault(); run(); });
  $('sql-form').addEventListener('keydown', e => {
    if (e.key === 'Enter' && (e.ctrlKey || e.metaKey)) { e.preventDefault(); run(); }
  });
  document.addEventListener('selectionchange', showWhatRuns);
  for (const type of ['select', 'input', 'keyup', 'mouseup']) $('sql').addEventListener(type, showWhatRuns);
  $('cancel').addEventListener('click', () => running && running.abort());
  $('sql-form').addEventListener('change', showChoices);
  showChoices();
  $('history-clear').addEventListener('click', () => { Past.list = []; Past.save(); });
  document.addEventListener('click', e => { if (!$('history-menu').contains(e.target)) $('history-menu').open = false; });
  document.addEventListener('keydown', e => { if (e.key === 'Escape') $('history-menu').open = false; });
  Past.load();
  Editor.begin();
  Live.begin();
  Activity.begin();
  $('example-take').addEventListener('click', () => replaceText($('example-sql').textContent));

  $('tx-commit').addEventListener('click', () => { select('query'); run('COMMIT'); });
  $('tx-rollback').addEventListener('click', () => { select('query'); run('ROLLBACK'); });
  window.addEventListener('beforeunload', e => { if (['open', 'unsure'].includes(Transaction.state)) e.preventDefault(); });
  window.addEventListener('pagehide', e => Transaction.leave(e.persisted));

  $('schema-filter').addEventListener('input', listSchema);
  $('schema-refresh').addEventListener('click', () => guarded(loadSchema));
  $('nodes-refresh').addEventListener('click', () => guarded(loadNodes));
  $('status-refresh').addEventListener('click', () => guarded(loadStatus));

  $('backup-form').addEventListener('change', () => {
    $('backup-tables').disabled = document.querySelector('input[name=form]:checked').value !== 'fmt=sql';
  });
  $('backup-form').addEventListener('submit', e => {
    e.preventDefault();
    guarded(backup);
  });

  $('restore-file').addEventListener('change', () => guarded(chosen));
  $('restore-form').addEventListener('submit', e => { e.preventDefault(); guarded(restore); });
  for (const type of ['dragenter', 'dragover'])
    $('drop').addEventListener(type, e => { e.preventDefault(); $('drop').classList.add('over'); });
  for (const type of ['dragleave', 'drop']) $('drop').addEventListener(type, () => $('drop').classList.remove('over'));
  $('drop').addEventListener('drop', e => {
    e.preventDefault();
    if (e.dataTransfer.files.length > 0) { $('restore-file').files = e.dataTransfer.files; guarded(chosen); }
  });

  loadHead();
  setInterval(() => {
    if (document.hidden || !maySeeNode) return;
    loadHead();
    if (current === 'status' && $('status-auto').checked) guarded(loadStatus);
    if (current === 'nodes') guarded(loadNodes);
  }, POLL_MS);
  select(location.hash.slice(1));
}

begin();
