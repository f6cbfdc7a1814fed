/* The tabs Backup and Restore. */
'use strict';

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
async function downloadBackup(path, name) {
  const r = await request(path);
  if (Number(r.headers.get('Content-Length')) > BLOB_MAX) {
    await r.body.cancel();
    el('a', {href: NODE + path, download: name, referrerpolicy: 'no-referrer'}).click();
    return;
  }
  download(name, await r.blob());
}

async function backup() {
  const [path, name] = backupUrl(), out = $('backup-outcome');
  $('backup').disabled = true;
  out.textContent = 'Downloading …';
  try {
    await downloadBackup(path, name);
    out.textContent = 'Saving ' + name + '.';
    await new Promise(resolve => setTimeout(resolve, DOUBLE_CLICK_MS));
  } catch (e) {
    out.textContent = '';
    throw e;
  } finally {
    $('backup').disabled = false;
  }
}

const SQLITE_MAGIC = 'SQLite format', HEAD_BYTES = 4096;
const SQL_VERB = /^(?:|;|ALTER|ANALYZE|ATTACH|BEGIN|COMMIT|CREATE|DELETE|DETACH|DROP|END|EXPLAIN|INSERT|PRAGMA|REINDEX|RELEASE|REPLACE|ROLLBACK|SAVEPOINT|SELECT|UPDATE|VACUUM|VALUES|WITH)$/i;

async function fileKind(file) {
  let head = await file.slice(0, HEAD_BYTES).text();
  if (head.startsWith('\x1f')) {
    const reader = file.stream().pipeThrough(new DecompressionStream('gzip')).getReader();
    const {value} = await reader.read().catch(() => { throw new Error(file.name + ' is not a valid gzip file.'); });
    head = new TextDecoder().decode(value);
    reader.cancel().catch(() => { /* the node checks the rest */ });
  }
  if (head.startsWith(SQLITE_MAGIC)) return 'sqlite';
  const [first = '', second] = tokens(head), isCsv = second === ',' || /^\w+(?:\t\w+\t|\t\w+\r?\n|;\w+[;\r\n])/.test(head) && !/;\s*$/m.test(head);
  // A lone word may be cut off. Text with NULs may be UTF-16, which the node reports.
  if (SQL_VERB.test(first) && !isCsv || !second && head.length >= HEAD_BYTES || /^\ufffd\ufffd(?:.\0|\0.)/s.test(head)) return 'sql';
  throw new Error(file.name + ' is neither a SQLite database nor SQL text. For a CSV file, use the shell\'s .import.');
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
      if (x.status === 401 || x.status === 403) { reject(new NotAllowed(name => x.getResponseHeader(name))); return; }
      const hasResults = x.status === 200 || (x.status === 400 && x.responseText.startsWith('{'));
      if (!hasResults) { reject(new Error((x.responseText.trim() || x.statusText) + ' (' + x.status + ')')); return; }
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
