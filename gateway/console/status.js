/* The head of the page, and the tabs Nodes and Status. */
'use strict';

const POLL_TIMEOUT_MS = 8000, REFUSED_POLL_MS = 60000;

/* A frozen node accepts connections, and never responds. */
const poll = path => ask(path, {signal: AbortSignal.timeout(POLL_TIMEOUT_MS)});

/* What the page last learnt. */
const Seen = {at: null, nodes: [], leader: '', refusedAt: -Infinity};

async function pollNodes() {
  return Seen.nodes = parseExact(await poll('nodes?nonvoters&ver=2&timeout=2s')).nodes;
}

const consoleLink = n => /^https?:/.test(n.api_addr) ? el('a', {href: n.api_addr + '/console/', rel: 'noreferrer'}, n.api_addr) : null;

/* Marks all figures as old while the node does not respond. */
function showAge(isOld) {
  const links = Seen.nodes.filter(n => n.id !== $('node-id').textContent).map(consoleLink).filter(Boolean);
  document.body.classList.toggle('old', isOld);
  $('old').hidden = !isOld;
  if (!isOld) Seen.at = new Date();
  else $('old').replaceChildren('This node does not respond.', Seen.at ? ' The metrics are old, from ' + Seen.at.toLocaleTimeString() + '.' : '',
    links.length ? ' Other nodes:' : '', ...links.flatMap(link => [' ', link]));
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
  const {holders = []} = await poll('status?key=store.read_lease').then(parseExact).catch(() => ({}));
  const rows = holders.map(h => [el('strong', {}, h.id), duration(h.period_seconds),
    h.held === undefined ? 'known to the leader' : h.held ? 'in ' + duration(h.expires_in_seconds) : el('span.badge.bad', {}, 'expired'),
    h.expiries ?? '–', h.commits ? duration(h.delay_seconds / h.commits) : '–']);
  $('read-leases').replaceChildren(...rows.length ? [el('h2', {}, 'Read leases'), el('div.card.scroll', {},
    plainTable('Read leases', ['Holder', 'Period', 'Expires', 'Expiries', 'Mean delay of a write'], rows))] : []);
}

async function loadNodes() {
  const [nodes, lag] = await Promise.all([pollNodes(), poll('metrics').then(parseLags).catch(() => new Map()), loadReadLeases()]);
  const badge = (text, kind) => el('span.badge.' + kind, {}, text), unseen = nodes.some(n => n.leader) ? 'known to the leader' : '–';
  $('nodes').replaceChildren(el('div.card.scroll', {}, plainTable('Nodes of the cluster',
    ['Node', 'Role', 'Reachable', 'HTTP', 'Raft', 'Response time', 'Behind', 'Version'],
    nodes.map(n => [el('strong', {}, n.id),
      n.leader ? badge('Leader', 'good') : n.voter ? badge('Voter', 'info') : badge('Read replica', 'warn'),
      n.reachable ? badge('yes', 'good') : el('span', {}, badge('no', 'bad'), ' ', el('span.error', {}, n.error || '')),
      consoleLink(n) || '–',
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
    await poll('readyz');
  } catch (e) {
    if (!(e instanceof NotAllowed)) return e.message.split('\n').pop().replace(/^\[\+\]| \(503\)$/g, '');
  }
  return '';
}

const otherUsersText = health => health?.other_users?.length
  ? `The users files of the leader and of node ${health.other_users.join(', ')} differ. Either may be outdated: give every node the right one.` : '';

/* The leader's view of the cluster, and this node's view of its peers, certificates and backups. nodes is null if unknown. */
function healthCard(status, nodes) {
  const hasLeader = !!status.store?.leader?.node_id, health = {...status.store?.health}, spare = hasLeader ? health.spare_voters : undefined;
  const silent = (nodes || []).filter(n => !n.reachable);
  health.missing_voters = [...new Set([...health.missing_voters || [], ...silent.filter(n => n.voter).map(n => n.id)])];
  health.missing_replicas = silent.filter(n => !n.voter).map(n => n.id);
  const certificates = (status.certificates || []).filter(c => !c.obsolete).sort((a, b) => a.expires_unix - b.expires_unix);
  const expiryDays = Math.min(health.certificate_seconds ?? Infinity, (certificates[0]?.expires_unix ?? Infinity) - Date.now() / 1000) / 86400;
  const problems = [
    !hasLeader && 'Writes have stopped: this node has no leader.',
    !nodes && 'The other nodes could not be checked.',
    health.split && 'The cluster is split: another one has the same members.',
    spare <= 0 && health.voters > 1 && (spare < 0 ? 'Too few voters are healthy for writes.' : 'One more failure would stop writes.'),
    ...[['missing_voters', 'Not responding'], ['missing_replicas', 'Read replica not responding'],
      ['full_voters', 'Out of space'], ['lagging_voters', 'Lagging'], ['wrong_clocks', 'Wrong clock']]
      .map(([key, text]) => health[key]?.length && text + ': node ' + health[key].join(', ') + '.'),
    otherUsersText(health),
    expiryDays < CERTIFICATE_WARNING_DAYS && (expiryDays > 0 ? 'A certificate expires soon.' : 'A certificate has expired.'),
    status.auto_backups?.last_error && 'The last backup failed: ' + status.auto_backups.last_error,
  ].filter(Boolean);
  const card = figureCard('Health', [['Voters', health.voters ?? 'unknown'], ['Voters that can fail', spare && Math.max(spare, 0)],
    ['First certificate expiry here', certificates[0]?.expires]]);
  card.append(...problems.map(text => el('p.error', {}, text)));
  return card;
}

async function loadStatus() {
  const [text, nodes] = await Promise.all([poll('status?pretty'), pollNodes().catch(() => null)]);
  const s = parseExact(text), store = s.store || {}, raft = store.raft || {}, db = store.sqlite3 || {};
  const pool = (db.conn_pool_stats || {}).ro || {}, leader = (store.leader || {}).node_id;
  const why = leader ? '' : await whyNoLeader();
  const own = /\bforeign_keys=(\d)/.exec(Connection.settings);
  $('figures').replaceChildren(
    healthCard(s, nodes),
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
  showHead(s);
}

/* --- the head ------------------------------------------------------------------------------ */

async function loadHead() {
  try {
    showHead(parseExact(await poll('status')));
    if (Seen.nodes.length === 0) pollNodes().catch(() => { /* only for the links */ });
  } catch (e) {
    const isRefused = e instanceof NotAllowed;
    if (isRefused) Seen.refusedAt = performance.now();
    $('not-seen').hidden = !isRefused;
    $('not-seen-why').textContent = e.message;
    $('raft-state').className = isRefused ? 'badge' : 'badge bad';
    $('raft-state').textContent = isRefused ? 'not shown' : 'unreachable';
    $('leader-id').textContent = 'unknown';
    for (const id of ['node-id', 'version']) if ($(id).textContent === '…') $(id).textContent = 'unknown';
    showAge(!isRefused);
  }
}

function showHead({store = {}, build = {}}) {
  const state = store.open ? (store.raft || {}).state || 'unknown' : 'not open';
  const kind = {Leader: 'good', Follower: 'info', Candidate: 'warn'}[state] || 'bad';
  $('node-id').textContent = store.node_id || '–';
  if ($('raft-state').textContent !== state) $('raft-state').textContent = state;
  $('raft-state').className = 'badge ' + kind;
  Object.assign(Seen, {leader: store.leader?.node_id || '', refusedAt: -Infinity});
  $('leader-id').textContent = Seen.leader || 'none';
  $('not-seen').hidden = true;
  showAge(false);
  for (const p of document.querySelectorAll('.other-users')) p.hidden = !(p.textContent = otherUsersText(store.health));
  $('version').textContent = build.version || '–';
  document.title = (store.node_id ? store.node_id + ' · ' : '') + 'rqlited console';
}

let isPolling = false;

/* One round at a time, because a browser has only six connections to a node. */
async function pollStatus() {
  if (isPolling) return;
  isPolling = true;
  await Promise.all([Login.name === null && Login.check(), performance.now() - Seen.refusedAt > REFUSED_POLL_MS && loadHead(),
    current === 'status' && $('status-auto').checked && guarded(loadStatus), current === 'nodes' && guarded(loadNodes)]);
  isPolling = false;
}
