/* The console's behaviour.  Whatever comes from the database or the network becomes a text node, never HTML. */
'use strict';

const ROWS_SHOWN = 1000, RESULTS_SHOWN = 100, CELL_SHOWN = 2000, HISTORY_MAX = 50, POLL_MS = 5000, BLOB_MAX = 256 << 20;
const DOUBLE_CLICK_MS = 1000;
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
  constructor(what = '') { super('The node cannot be reached' + (what && ': it is unknown whether ' + what) + '.'); }
}

const unanswered = e => { throw e.name === 'AbortError' ? e : new Unanswered(); };

/* The answer, if it is one to go on with. */
async function request(path, {headers, ...options} = {}) {
  const r = await fetch(NODE + path, {cache: 'no-store', headers: {...BY_PAGE, ...headers}, ...options}).catch(unanswered);
  if (r.status === 401 || r.status === 403) throw new NotAllowed(name => r.headers.get(name));
  if (!r.ok) throw new Refused((await r.text().catch(unanswered)).trim() || r.statusText, r.status);
  return r;
}

const ask = async (path, options) => (await request(path, options)).text().catch(unanswered);
const askJson = async (path, options) => parseExact(await ask(path, options));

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

/* Ends a cell that shows only the start of its value. */
const showAll = whole => el('button.link.all', {type: 'button', 'aria-label': 'Show the whole value', onclick: e => e.target.parentNode.replaceChildren(...whole())});

function cell(v, numeric) {
  if (v === null) return el('td.null' + (numeric ? '.number' : ''), {}, 'NULL');
  if (Array.isArray(v)) {
    const label = el('span', {}, 'blob, ' + plural(v.length, 'byte'));
    return el('td.blob' + (v.length > 16 ? '.long' : ''), {title: 'A blob: its bytes in hexadecimal'},
      label, hex(v.slice(0, 48)), ...v.length > 48 ? ['…', showAll(() => [label, hex(v)])] : []);
  }
  if (typeof v === 'number' || v instanceof Digits) return el('td.number', {}, String(v));
  const s = String(v);
  if (s.length <= CELL_SHOWN) return el(s.length > 40 ? 'td.long' : 'td', {}, s);
  return el('td.long', {}, s.slice(0, CELL_SHOWN), el('span.cut', {}, '… ' + plural(s.length, 'character') + ' in all'), showAll(() => [s]));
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
  } else if (!result.error && isQuery(sql)) {
    head.append(el('span', {}, 'no rows are returned when it is sent as a write'));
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
    if (!(e instanceof NotAllowed) || e.isWrongPassword || endpoint !== 'request') throw e;
    const mayRead = statements.some(sql => isQuery(sql) || /^PRAGMA$/i.test(firstWord(sql)));
    if (!mayRead && (e.missing ?? 'query').split(', ').includes('query')) return to('execute');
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
    : 'Cancelled, but ' + what + ' may still be executed if it finishes before the cancel arrives. Check the data.';
  return (e instanceof Unanswered && !reads ? new Unanswered(what + ' was executed') : e).message;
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

const Submitted = {text: null, at: 0};

/* A fast write is over before the second click of a double click. */
function submit() {
  const text = selection() || $('sql').value, now = performance.now();
  if (text === Submitted.text && now - Submitted.at < DOUBLE_CLICK_MS && !splitStatements(text).every(isQuery)) return;
  Object.assign(Submitted, {text, at: now});
  run();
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
    const commits = statements.some(sql => controlOf(sql).kind === 'commit');
    const committed = commits && !all.some(r => r.error) ? '; committed' : '';
    if (all.length === 0) $('results').replaceChildren();
    if (all.some(r => r.error)) $('outcome').className = 'outcome error';
    $('outcome').textContent = summary(all) + ' in ' + duration(time || took) +
      (took > 2 * (time || took) + 0.05 ? ', ' + duration(took) + ' with the network' : '') + committed + stays;
  } catch (e) {
    $('outcome').className = 'outcome error';
    $('outcome').textContent = outcomeOf(e, reads, all.length > 0 ? 'the rest' : 'it');
    if (all.length === 0) $('results').replaceChildren();
    if (!reads) $('outcome').append(await undo(e instanceof Unanswered || e.name === 'AbortError'));
  } finally {
    if (intent.leavesOpen) Transaction.expectOpen();
    setRunning(null);
    Transaction.identify(statements);
  }
  // As the leader has it: this node may not have applied the change yet.
  if (all.length > 0 && statements.some(sql => definesOnly(sql) || controlOf(sql).kind === 'commit')) Editor.learn('weak');
}

/* --- the first visit ------------------------------------------------------------------------ */

const EXAMPLE = `CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, born INTEGER);
INSERT INTO people (name, born) VALUES ('Ada Lovelace', 1815), ('Alan Turing', 1912);
SELECT * FROM people ORDER BY born;`;

/* Until something has been run in this browser.  A database that is in use is only read. */
async function showExample() {
  await Login.ready.promise;
  if (!Past.known) {
    const names = [...Editor.names.tables.values()].map(table => table.name), refused = await unreadable(names);
    const name = names.find(n => !refused.has(n));
    $('example-sql').textContent = name ? 'SELECT * FROM ' + asWritten(name) + ' LIMIT 10;'
      : names.length ? 'SELECT name, type FROM sqlite_master;' : EXAMPLE;
  }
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
      this.list = Array.isArray(kept) ? kept.filter(s => typeof s === 'string').slice(0, HISTORY_MAX) : [];
    } catch { /* none */ }
    this.show();
  },
  save() {
    this.known = $('example').hidden = true;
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

async function remember(sql) {
  if (sql.length > 20000) return;
  await Login.ready.promise;
  Past.load(); // another tab may have changed it
  Past.list = [sql, ...Past.list.filter(s => s !== sql)].slice(0, HISTORY_MAX);
  Past.save();
}

/* --- schema -------------------------------------------------------------------------------- */

let schema = [], chosenTable = null;

/* Those of the tables that the user may not read. */
async function unreadable(names) {
  const probes = names.map(name => uncounted('SELECT 1 FROM ' + quoteName(name) + ' LIMIT 0'));
  const {results = []} = names.length ? await postStatements('query', ['level=none'], probes).catch(() => ({})) : {};
  return new Set(names.filter((_, i) => results[i]?.error?.startsWith('not authorized')));
}

/* Rows of a query, as the page's transaction sees them if one is open. */
async function schemaRows(sql) {
  if (Transaction.state !== 'open' || running) return rowsOf(sql);
  const a = await Transaction.sendPart('query', [], {list: [{sql: uncounted(sql)}]});
  if (errorOf(a)) throw new Error(errorOf(a));
  return a.results[0].values || [];
}

async function loadSchema() {
  const rows = await schemaRows("SELECT type, name, tbl_name, sql FROM sqlite_master " +
    "WHERE name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY type = 'view', name");
  const refused = await unreadable(rows.filter(([type]) => type === 'table' || type === 'view').map(([, name]) => name));
  schema = rows.map(([type, name, table, sql]) => ({type, name, table, sql, isRefused: refused.has(name)}));
  const chosen = schema.find(s => s.name === chosenTable && s.type !== 'trigger');
  listSchema();
  if (chosen) await showTable(chosen);
  else $('schema-detail').replaceChildren(el('p.muted.empty', {}, 'Choose a table.'));
}

function listSchema() {
  const wanted = $('schema-filter').value.toLowerCase();
  const shown = schema.filter(s => (s.type === 'table' || s.type === 'view') && s.name.toLowerCase().includes(wanted));
  $('schema-list').replaceChildren(...shown.map(s => {
    const b = el('button', {type: 'button', onclick: () => guarded(() => showTable(s))}, s.name,
      s.type === 'view' ? el('span.badge', {}, 'view') : null, s.isRefused ? el('span.badge.warn', {}, 'no access') : null);
    b.dataset.name = s.name;
    b.setAttribute('aria-current', s.name === chosenTable);
    return el('li', {}, b);
  }));
  if (shown.length === 0) $('schema-list').append(el('li.muted.empty', {}, schema.length ? 'None of that name.' : 'No tables yet.'));
}

async function showTable(s) {
  chosenTable = s.name;
  for (const b of $('schema-list').querySelectorAll('button')) b.setAttribute('aria-current', b.dataset.name === s.name);
  const name = quoteText(s.name), isOwn = t => bareName(quoteName(t.table)) === bareName(quoteName(s.name));
  const texts = [s, ...schema.filter(t => isOwn(t) && t.sql && (t.type === 'index' || t.type === 'trigger'))];
  const definition = [el('h3', {}, 'SQL'), el('div.card', {}, el('pre', {tabIndex: 0}, texts.map(t => t.sql + ';').join('\n\n')))];
  $('schema-detail').replaceChildren();
  const [columns, keys, indexes] = await Promise.all([
    schemaRows(`SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(${name})`),
    schemaRows(`SELECT "from", "table", "to", on_update, on_delete FROM pragma_foreign_key_list(${name})`),
    schemaRows('SELECT l.name, l."unique", l.origin, l.partial, group_concat(coalesce(i.name, \'(expression)\'), \', \') ' +
      `FROM pragma_index_list(${name}) l JOIN pragma_index_info(l.name) i GROUP BY l.seq ORDER BY l.seq`)]).catch(e => {
    if (chosenTable === s.name) $('schema-detail').replaceChildren(el('h2', {}, s.name), ...definition); // of a broken view
    throw e;
  });
  if (chosenTable !== s.name) return;
  const keyIsRowid = !indexes.some(([, , origin]) => origin === 'pk'); // any other key takes NULL
  const count = el('span.muted');
  const out = [
    el('div.bar', {}, el('h2', {}, s.name), s.type === 'view' ? el('span.badge', {}, 'view') : null, count, el('span.space'),
      el('button', {type: 'button', onclick: () => guarded(async () => {
        const [[n]] = await schemaRows('SELECT count(*) FROM ' + quoteName(s.name));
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
  $('schema-detail').replaceChildren(...out, ...definition);
}

function browse(name) {
  select('query');
  if (running) { // its result would stand under the new text
    $('outcome').textContent = 'Still running … Wait for it, or cancel it, and then browse.';
    return;
  }
  if ($('endpoint').value === 'execute') $('endpoint').value = 'request';
  showChoices();
  replaceText('SELECT * FROM ' + quoteName(name) + ' LIMIT 100');
  run();
}

/* --- tabs ------------------------------------------------------------------------------------ */

const tabs = [...document.querySelectorAll('[role=tab]')];
const nameOf = tab => tab.id.slice(4);
const loaders = {schema: loadSchema, activity: () => Activity.poll(true), applications: () => Applications.poll(true),
  nodes: loadNodes, status: loadStatus, users: () => Users.load()};
let current = 'query';

function select(name, focus) {
  current = tabs.some(t => nameOf(t) === name) ? name : 'query';
  for (const t of tabs) {
    const on = nameOf(t) === current;
    t.setAttribute('aria-selected', on);
    t.tabIndex = on ? 0 : -1;
    $('panel-' + nameOf(t)).hidden = !on;
    if (on && focus) t.focus();
  }
  if (name === current && location.hash !== '#' + name) history.pushState(null, '', '#' + name);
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
  $('skip').addEventListener('click', e => { e.preventDefault(); $('main').focus(); });
  $('theme').addEventListener('click', () => {
    Theme.set(Theme.order[(Theme.order.indexOf(Theme.get()) + 1) % Theme.order.length]);
    showTheme();
  });
  showTheme();

  $('sql-form').addEventListener('submit', e => { e.preventDefault(); submit(); });
  $('sql-form').addEventListener('keydown', e => {
    if (e.key === 'Enter' && (e.ctrlKey || e.metaKey)) { e.preventDefault(); if (!e.repeat) run(); }
  });
  document.addEventListener('selectionchange', showWhatRuns);
  for (const type of ['select', 'input', 'keyup', 'mouseup']) $('sql').addEventListener(type, showWhatRuns);
  $('cancel').addEventListener('click', () => running && running.abort());
  $('sql-form').addEventListener('change', showChoices);
  showChoices();
  $('history-clear').addEventListener('click', () => { Past.list = []; Past.save(); });
  document.addEventListener('click', e => { if (!$('history-menu').contains(e.target)) $('history-menu').open = false; });
  document.addEventListener('keydown', e => { if (e.key === 'Escape') $('history-menu').open = false; });
  Login.ready.promise.then(() => {
    Past.load();
    window.addEventListener('storage', e => e.key === 'rqlite-history' && Past.load());
  });
  Editor.begin();
  Live.begin();
  Activity.begin();
  Users.begin();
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

  Login.begin();
  loadHead();
  setInterval(() => {
    if (document.hidden) return;
    pollStatus();
    Transaction.check();
  }, POLL_MS);
  select(location.hash.slice(1));
}

begin();
