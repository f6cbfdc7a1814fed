/* SQL and JSON as text: taking statements apart, quoting, numbers that are too large for JavaScript. */
'use strict';

/* One token: white space, a comment, something quoted, a word, a parameter, or a character.  To SQLite the white space of
 * others, as U+00A0, is letters; only U+FEFF is some where no word has begun.  What has a doubled quote is two tokens: a loop
 * over a choice, which could tell, fills the stack on a long text. */
const SQL_TOKEN = /[\t-\r \ufeff]+|--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'[^']*(?:'|$)|"[^"]*(?:"|$)|`[^`]*(?:`|$)|\[[^\]]*(?:\]|$)|[a-z_\u{80}-\u{10ffff}][\w$\u{80}-\u{10ffff}]*|[$@:#][\w$:\u{80}-\u{10ffff}]*(?:\([^\t-\r )]*\)?)?|[\s\S]/iuy;
const SQL_NOTHING = /^(?:[\t-\r \ufeff]|--|\/\*)/;

/* The statements of a text, without what separates them.  The body of a trigger holds semicolons of its own: it
 * ends with "; END", as END alone may be a column or belong to CASE. */
function splitStatements(text) {
  const out = [];
  let start = 0, words = [], trigger = false, before = '', last = '';
  const end = at => {
    if (last) out.push(text.slice(start, at).trim());
    words = []; trigger = false; before = ''; last = '';
  };
  SQL_TOKEN.lastIndex = 0;
  for (let m; SQL_TOKEN.lastIndex < text.length && (m = SQL_TOKEN.exec(text));) {
    const t = m[0];
    if (SQL_NOTHING.test(t)) continue;
    if (t === ';' && !(trigger && !(before === ';' && last === 'END'))) {
      end(m.index);
      start = SQL_TOKEN.lastIndex;
      continue;
    }
    before = last;
    last = t.toUpperCase();
    if (words.length === 0 && /^(?:EXPLAIN|QUERY|PLAN)$/.test(last)) continue; // as what it explains
    if (words.length < 3 && /^\w+$/.test(t)) {
      words.push(last);
      trigger = words[0] === 'CREATE' && (words[1] === 'TRIGGER' || /^TEMP/.test(words[1] || '') && words[2] === 'TRIGGER');
    }
  }
  end(text.length);
  return out;
}

/* The tokens of a statement but for white space and comments.  Here what has doubled quotes is one. */
function* tokens(sql) {
  const all = new RegExp(SQL_TOKEN);
  for (let m; all.lastIndex < sql.length && (m = all.exec(sql));) {
    if (SQL_NOTHING.test(m[0])) continue;
    if ('\'"`'.includes(m[0][0])) while (sql[all.lastIndex] === m[0][0]) all.exec(sql);
    yield sql.slice(m.index, all.lastIndex);
  }
}

const firstWord = sql => tokens(sql).next().value || '';

/* The word that says what a statement does: the first, or the one behind the tables of a WITH. */
function verb(sql) {
  let depth = 0, first = '';
  for (const t of tokens(sql)) {
    first ||= t.toUpperCase();
    if (first !== 'WITH') break;
    if (t === '(') depth++;
    else if (t === ')') depth--;
    else if (depth === 0 && /^(?:SELECT|VALUES|INSERT|REPLACE|UPDATE|DELETE)$/i.test(t)) return t.toUpperCase();
  }
  return first;
}

/* Without a value all only tell something, but for a few; with one, those that ask about it. */
const READING_PRAGMA = new RegExp('^PRAGMA (?:\\S+ \\. )?(?:(?!(?:optimize|incremental_vacuum|shrink_memory|wal_checkpoint)$)\\w+|' +
  '(?:table_x?info|table_list|index_x?info|index_list|foreign_key_list|foreign_key_check|integrity_check|quick_check) [(=] .*)$', 'is');

/* Does a statement only read, whatever else it says?  Then a user who may not write can run it. */
const isQuery = sql => /^(?:SELECT|VALUES|EXPLAIN)$/.test(verb(sql)) || READING_PRAGMA.test([...tokens(sql)].join(' '));

/* A name as SQLite compares it: without its quotes, in small letters. */
function bareName(name) {
  const bare = /^["'`]/.test(name) ? name.slice(1, -1).replaceAll(name[0] + name[0], name[0]) : name.replace(/^\[|\]$/g, '');
  return bare.replace(/[A-Z]/g, c => c.toLowerCase());
}

/* The statements that the console does something about itself, each with all that it may consist of. */
const SQL_NAME = /([a-z_\x80-\uffff][\w$\x80-\uffff]*|(?:'[^']*')+|(?:"[^"]*")+|(?:`[^`]*`)+|\[[^\]]*\])/.source;
const CONTROLS = Object.entries({
  begin: 'BEGIN(?: DEFERRED| IMMEDIATE| EXCLUSIVE| CONCURRENT| LOCKING)?(?: TRANSACTION)?',
  commit: '(?:COMMIT|END)(?: TRANSACTION)?',
  rollback: 'ROLLBACK(?: TRANSACTION)?',
  rollbackTo: 'ROLLBACK(?: TRANSACTION)? TO(?: SAVEPOINT)? ' + SQL_NAME,
  savepoint: 'SAVEPOINT ' + SQL_NAME,
  release: 'RELEASE(?: SAVEPOINT)? ' + SQL_NAME,
  detach: 'DETACH(?: DATABASE)? ' + SQL_NAME,
}).map(([kind, form]) => [kind, new RegExp('^' + form + '$', 'i')]);
const CONTROL_USAGE = {BEGIN: 'BEGIN;', COMMIT: 'COMMIT;', END: 'END;', ROLLBACK: 'ROLLBACK; or ROLLBACK TO name;',
  SAVEPOINT: 'SAVEPOINT name;', RELEASE: 'RELEASE name;', DETACH: 'DETACH name;'};

/* Which of them a statement is: {kind, name}.  {usage}: it only begins as one.  {}: it is none. */
function controlOf(sql) {
  const usage = CONTROL_USAGE[firstWord(sql).toUpperCase()];
  if (!usage) return {};
  const all = [...tokens(sql)].join(' ');
  for (const [kind, form] of CONTROLS) {
    const m = form.exec(all);
    if (m) return {kind, name: bareName(m[1] || '')};
  }
  return {usage};
}

/* Is it meant for a BEGIN, be it mistyped or of another dialect? */
const meansBegin = sql => /^[\x80-\uffff]*(?:BEG|B[EGIN]{3}|START$)/i.test(firstWord(sql)) || swallowsBegin(sql);

/* Is its last line a BEGIN, in front of which a semicolon is missing?  SQLite would take it for a name. */
function swallowsBegin(sql) {
  if (!/\n[ \t]*BEGIN;?$/i.test(sql.trimEnd())) return false;
  const words = [...tokens(sql)];
  return words.length > 1 && /^BEGIN$/i.test(words.at(-1)) && !/^(?:[,.]|BY|AS)$/i.test(words.at(-2));
}

/* Why must none of the statements be sent?  Empty, unless there is no telling where a transaction begins or ends. */
function whyUnclear(statements) {
  for (const [number, sql] of statements.entries()) {
    if (swallowsBegin(sql)) return 'statement ' + (number + 1) + ' lacks its semicolon before BEGIN.';
    const {usage} = controlOf(sql);
    if (usage) return 'statement ' + (number + 1) + ' is not understood. Write ' + usage + ' with nothing else before the semicolon.';
  }
  return '';
}

/* The database that an ATTACH or DETACH names. */
const databaseOf = sql => bareName([...tokens(sql)].at(-1));

/* Is the last insert ID that of the statement?  An upsert that only updates leaves that of another. */
const inserts = sql => /^(?:INSERT|REPLACE)$/.test(verb(sql)) &&
  ![...tokens(sql)].some((t, i, all) => /^DO$/i.test(t) && /^UPDATE$/i.test(all[i + 1]));

/* Parts are requests, and an attached database ends with its request.  Returns an error if a part leaves one attached. */
function whyApart(parts) {
  for (const part of parts) {
    const attached = new Set();
    for (const {sql} of [...part.list, ...part.detaches || []]) {
      if (/^ATTACH$/i.test(firstWord(sql))) attached.add(databaseOf(sql));
      if (/^DETACH$/i.test(firstWord(sql))) attached.delete(databaseOf(sql));
    }
    if (attached.size > 0) return 'the database ' + [...attached][0] + ' is temporary, and ends with its request. Run all that needs it ' +
      'together, and DETACH it at the end, without PRAGMA, VACUUM, DETACH, BEGIN or COMMIT in between.';
  }
  return '';
}

function quoteName(name) {
  return '"' + name.replaceAll('"', '""') + '"';
}

const quoteText = text => "'" + text.replaceAll("'", "''") + "'";

/* A number that JavaScript would show otherwise stays as it was written: 9223372036854775807, 1.0, and 9e999 for infinity. */
class Digits {
  constructor(text) { this.text = text; }
  toString() { return this.text; }
}

function isKept(number) {
  const n = Number(number);
  return /^-?\d+$/.test(number) ? !Number.isSafeInteger(n) : Number.isInteger(n) || !Number.isFinite(n);
}

/* Where the string that begins at a place of a JSON text ends. */
function stringEnd(text, at) {
  for (;;) {
    at = text.indexOf('"', at + 1);
    if (at < 0) return text.length;
    let escapes = 0;
    while (text[at - 1 - escapes] === '\\') escapes++;
    if (escapes % 2 === 0) return at + 1;
  }
}

/* Each {"\0number": text} in a value becomes Digits.  A blob is an array of millions of bytes: JSON.parse() would call a
 * function for each. */
function withDigits(value) {
  if (value === null || typeof value !== 'object') return value;
  if (typeof value['\u0000number'] === 'string') return new Digits(value['\u0000number']);
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++)
      if (typeof value[i] === 'object') value[i] = withDigits(value[i]);
  } else {
    for (const key of Object.keys(value)) value[key] = withDigits(value[key]);
  }
  return value;
}

function parseExact(text) {
  if (!/\d{16}|\.0|\de/.test(text)) return JSON.parse(text);
  const number = /"|-?\d+(?:\.\d+(?:[eE][+-]?\d+)?|[eE][+-]?\d+)|-?\d{16,}/g; // not those that are never kept
  let marked = '', done = 0;
  for (let m; (m = number.exec(text));) {
    if (m[0] === '"') {
      number.lastIndex = stringEnd(text, m.index);
    } else if (isKept(m[0])) {
      marked += text.slice(done, m.index) + '{"\\u0000number":"' + m[0] + '"}';
      done = number.lastIndex;
    }
  }
  return withDigits(JSON.parse(marked + text.slice(done)));
}

/* Readers skip a blank line, and .import refuses one of bare separators. */
const csvLine = fields => fields.join(',') + (fields.some(Boolean) ? '' : '""') + '\r\n';

/* Values as CSV (RFC 4180), as the shell writes them and .import reads them: NULL without quotes is no text. */
function toCsv(columns, rows) {
  const field = v => {
    if (v === null) return 'NULL';
    const s = Array.isArray(v) ? hex(v) : String(v);
    return /[",\r\n]|^(?:NULL|NA|\\N)$|^sep=|^\s/.test(s) ? quoteName(s) : s;
  };
  // A quoted header tells .import that a bare NULL is no text.
  const header = columns.map(rows.some(r => r.includes(null)) ? quoteName : field);
  return [header, ...rows.map(r => r.map(field))].map(csvLine).join('');
}

/* CSV for spreadsheets: a byte-order mark, empty cells for NULL, and an apostrophe before text that would be a formula. */
function toSpreadsheetCsv(columns, rows) {
  const field = v => {
    let s = Array.isArray(v) ? hex(v) : String(v ?? '');
    if (typeof v === 'string' && /^\s*[=+\-@]/.test(s)) s = "'" + s;
    return /[",;\t\r\n]|^sep=|^\s/.test(s) ? '"' + s.replaceAll('"', '""') + '"' : s;
  };
  return '\ufeff' + [columns, ...rows].map(r => csvLine(r.map(field))).join('');
}

/* What such a file does not keep of these rows; '': it keeps all. */
function csvLoses(rows) {
  if (rows.some(r => r.some(Array.isArray))) return 'blobs have become text in it, as hex() gives them';
  return rows.some(r => r.some(v => typeof v === 'string' && v.includes('\ufffd'))) ? 'text that is not UTF-8 has U+FFFD in it' : '';
}

function hex(bytes) {
  return bytes.map(b => b.toString(16).padStart(2, '0')).join('');
}

/* Rows as a JSON array of objects, with numbers as they were written.  A name that comes again gets a number: id, id:1. */
function toJson(columns, rows) {
  const keys = new Set();
  for (const column of columns) {
    let key = column;
    for (let n = 1; keys.has(key); n++) key = column + ':' + n;
    keys.add(key);
  }
  const heads = Array.from(keys, key => JSON.stringify(key) + ': ');
  const object = row => '  {' + row.map((v, i) => heads[i] + (v instanceof Digits ? v.text : JSON.stringify(v))).join(', ') + '}';
  return '[\n' + rows.map(object).join(',\n') + '\n]\n';
}

/* --- what the words of a text are, and what they may become --------------------------------- */

/* https://sqlite.org/lang_keywords.html.  The usual ones are first, and so they are offered. */
const KEYWORDS = new Set(`SELECT FROM WHERE INSERT INTO VALUES UPDATE SET DELETE CREATE TABLE ORDER GROUP BY LIMIT JOIN LEFT AND NOT
  NULL BEGIN COMMIT ROLLBACK PRIMARY KEY DISTINCT ABORT ACTION ADD AFTER ALL ALTER ALWAYS ANALYZE AS ASC ATTACH AUTOINCREMENT BEFORE
  BETWEEN CASCADE CASE CAST CHECK COLLATE COLUMN CONFLICT CONSTRAINT CROSS CURRENT CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
  DATABASE DEFAULT DEFERRABLE DEFERRED DESC DETACH DO DROP EACH ELSE END ESCAPE EXCEPT EXCLUDE EXCLUSIVE EXISTS EXPLAIN FAIL FILTER
  FIRST FOLLOWING FOR FOREIGN FULL GENERATED GLOB GROUPS HAVING IF IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER INSTEAD
  INTERSECT IS ISNULL LAST LIKE MATCH MATERIALIZED NATURAL NO NOTHING NOTNULL NULLS OF OFFSET ON OR OTHERS OUTER OVER PARTITION PLAN
  PRAGMA PRECEDING QUERY RAISE RANGE RECURSIVE REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROW ROWS
  SAVEPOINT TEMP TEMPORARY THEN TIES TO TRANSACTION TRIGGER UNBOUNDED UNION UNIQUE USING VACUUM VIEW VIRTUAL WHEN WINDOW WITH
  WITHOUT`.split(/\s+/));
const SQL_WORD = /^[a-z_\x80-\uffff][\w$\x80-\uffff]*$/i;
const isName = token => SQL_WORD.test(token) || /^["`[]/.test(token);
const nameKey = name => bareName(quoteName(name));
const asWritten = name => SQL_WORD.test(name) && !KEYWORDS.has(name.toUpperCase()) ? name : quoteName(name);

/* A schema to look names up in, from [[table, columns], ...] and the names of functions. */
function namesOf(tables, functions) {
  return {
    tables: new Map(tables.map(([name, columns]) => [nameKey(name), {name, columns}])),
    columns: new Set(tables.flatMap(([, columns]) => columns.map(nameKey))),
    functions: new Set(functions.filter(name => SQL_WORD.test(name))),
  };
}

/* All of a text in pieces: tokens, white space and comments.  A number is one, and so is what has doubled quotes. */
function pieces(text) {
  const all = new RegExp(SQL_TOKEN), number = /0x[\da-f_]+|\d[\d_]*(?:\.\d*)?(?:e[+-]?\d+)?/iy, out = [];
  for (let at = 0; at < text.length; at = all.lastIndex) {
    number.lastIndex = at;
    if (number.test(text)) all.lastIndex = number.lastIndex; else all.exec(text);
    if ('\'"`'.includes(text[at])) while (text[all.lastIndex] === text[at]) all.exec(text);
    out.push(text.slice(at, all.lastIndex));
  }
  return out;
}

function kindOf(piece, next, names) {
  if (/^(?:--|\/\*)/.test(piece)) return 'comment';
  if (/^['\d]/.test(piece)) return 'literal';
  if (!isName(piece)) return '';
  const name = bareName(piece);
  if (next === '(' && names.functions.has(name) && !names.tables.has(name)) return 'function';
  if (KEYWORDS.has(piece.toUpperCase())) return 'keyword';
  return names.tables.has(name) ? 'table' : names.columns.has(name) ? 'column' : '';
}

/* [[piece, kind], ...].  A name that the schema does not have is of no kind, which shows a mistake before it is run. */
const colours = (text, names) => pieces(text).map((piece, i, all) => [piece, kindOf(piece, all[i + 1], names)]);

/* The tables that the tokens of a statement name, by their names and aliases. */
function tablesOf(words, names) {
  const out = new Map();
  words.forEach((word, i) => {
    const table = isName(word) && names.tables.get(bareName(word));
    if (!table) return;
    const alias = words[/^AS$/i.test(words[i + 1]) ? i + 2 : i + 1] || '';
    out.set(bareName(word), table);
    if (isName(alias) && !KEYWORDS.has(alias.toUpperCase())) out.set(bareName(alias), table);
  });
  return out;
}

/* What the word that ends at a place may become: {from, choices: [{text, kind}]}, the likeliest first. */
function completions(text, at, names) {
  const before = pieces(text.slice(0, at)), last = before.at(-1) || '';
  if (/^(?:['"`[\d$@:#]|--|\/\*)/.test(last) || /^[\w$\x80-\uffff]/.test(text.slice(at))) return {from: at, choices: []};
  const typed = SQL_WORD.test(last) ? before.pop() : '';
  const left = before.slice(before.lastIndexOf(';') + 1).filter(piece => !SQL_NOTHING.test(piece));
  const right = [...tokens(text.slice(at)), ';'], used = tablesOf([...left, ',', ...right.slice(0, right.indexOf(';'))], names);
  const starting = (kind, all, write) => [...new Set(all)]
    .filter(name => name.toLowerCase().startsWith(typed.toLowerCase())).map(name => ({text: write(name), kind}));
  const columns = of => starting('column', [...of].flatMap(table => table?.columns || []), asWritten);
  const tables = starting('table', Array.from(names.tables.values(), table => table.name), asWritten);
  const keywords = starting('keyword', KEYWORDS, word => /[a-z]/.test(typed) ? word.toLowerCase() : word);
  let choices;
  if (left.length === 0) choices = keywords;
  else if (left.at(-1) === '.') choices = columns([used.get(bareName(left.at(-2) || ''))]);
  else if (/^(?:FROM|JOIN|INTO|UPDATE|TABLE|VIEW)$/i.test(left.at(-1))) choices = tables;
  else choices = [...columns((used.size > 0 ? used : names.tables).values()), ...keywords, ...tables,
    ...starting('function', names.functions, name => name + '(')];
  // A word that is complete needs none, and the arrows stay with the text.
  return {from: at - typed.length, choices: choices.some(choice => choice.text === typed) ? [] : choices};
}
