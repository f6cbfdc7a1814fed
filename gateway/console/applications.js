/* The Applications tab: what rqlite-run stores about its applications [pages#problems]. It only reads.
 * Host names, paths and messages come from other hosts, and must only ever become text nodes. */
'use strict';

const Applications = {
  POLL_MS: 2000,
  QUERIES: [
    'SELECT *, unixepoch() AS node_time FROM _rqlite_apps ORDER BY name', // older launchers wrote fewer columns
    "SELECT app, name, pages * page_size AS bytes FROM _rqlite_files WHERE name <> '/' ORDER BY name",
    "SELECT app, serial AS record FROM _rqlite_terms WHERE token < 0 ORDER BY serial ->> 'number' DESC",
  ],
  timer: 0,
  isLoading: false,
  clocks: new Map(), // application -> {latest, time, at}

  /* tables: the names in the schema. */
  offer(tables) {
    $('tab-applications').hidden = !tables.includes('_rqlite_apps');
  },

  async poll(opened) {
    clearTimeout(this.timer);
    if (current !== 'applications') return;
    this.timer = setTimeout(() => this.poll(false), this.POLL_MS);
    if (this.isLoading || !opened && (document.hidden || !$('applications-auto').checked)) return;
    this.isLoading = true;
    const cards = await this.load().catch(e => e), failed = cards instanceof Error;
    this.isLoading = false;
    $('applications').replaceChildren(...failed ? [] : cards);
    $('applications-note').classList.toggle('error', failed);
    $('applications-note').textContent = cards instanceof NotAllowed ? 'This page needs the query permission.'
      : failed ? cards.message : cards.length ? '' : 'This cluster has no applications.';
  },

  async load() {
    const {error, results = []} = await postStatements('query', ['level=weak', 'associative'], this.QUERIES.map(uncounted));
    const failure = error || results.find(result => result.error)?.error;
    if (failure?.startsWith('no such table')) return [];
    if (failure) throw new Error(failure);
    const [apps, files, terms] = results.map(result => result.rows || []);
    return apps.map(app => this.card(app, files.filter(file => file.app === app.name),
      terms.filter(term => term.app === app.name).map(term => JSON.parse(term.record))));
  },

  /* The voters' time, in seconds. Launchers' writes have it, and the node's clock is only a first guess. */
  now(app, standbys) {
    const latest = Math.max(app.renewed, ...standbys.map(standby => standby.seen)), known = this.clocks.get(app.name);
    if (known?.latest !== latest)
      this.clocks.set(app.name, {latest, time: known ? latest : Math.max(latest, app.node_time), at: performance.now()});
    const {time, at} = this.clocks.get(app.name);
    return time + Math.floor((performance.now() - at) / 1000);
  },

  badge: (text, kind) => el('span.badge.' + kind, {}, text),
  time: seconds => new Date(seconds * 1000).toLocaleString(),

  table(title, columns, rows, none) {
    return el('div.' + title.toLowerCase(), {}, el('h4', {}, title),
      rows.length ? el('div.scroll', {}, plainTable(title, columns, rows)) : el('p.muted', {}, none));
  },

  standbyRow(standby) {
    const state = standby.full ? ['disk full', 'bad'] : standby.lag_ms < 0 ? ['downloading', 'info']
      : standby.lag_ms > standby.lease_ms ? ['behind', 'warn'] : standby.failed ? ['ready; failed its health check', 'warn'] : ['ready', 'good'];
    return [standby.host, this.badge(...state), standby.lag_ms < 0 ? '–' : (standby.lag_ms / 1000).toFixed(1) + ' s', standby.priority ?? 0];
  },

  problemRows(reports) {
    return reports.flatMap(({host, problems}) => problems.map(problem => ({host, ...problem})))
      .sort((a, b) => (b.level === 'failure') - (a.level === 'failure'))
      .map(p => [el('span', {}, this.badge(p.level, p.level === 'failure' ? 'bad' : 'warn'), ' ', el('code', {}, p.name)),
        p.shared ? 'all' : p.host, this.time(p.since), el('div', {}, el('div', {}, p.detail), el('div.muted', {}, 'To do: ' + p.advice))]);
  },

  sizeRows(app, files, report) {
    const rows = files.map(file => [file.name, size(file.bytes ?? 0), 'none']);
    if (app.format !== 2) return rows;
    const title = 'Directory, without its databases', {file_bytes: value, max_bytes: max} = report || {};
    return [max ? [title, size(value), el('span', {}, el('progress', {max, value}), ` ${Math.round(100 * value / max)} % of ${size(max)}`)]
      : [title, 'not reported', '–'], ...rows];
  },

  card(app, files, history) {
    const listed = JSON.parse(app.standbys || '[]'), now = this.now(app, listed);
    const isRecent = (time, leaseMs) => now - time <= leaseMs / 1000 + 2;
    const hasOwner = app.lease_ms > 0 && isRecent(app.renewed, app.lease_ms);
    const standbys = listed.filter(standby => standby.host !== app.host && isRecent(standby.seen, standby.lease_ms))
      .sort((a, b) => (b.priority ?? 0) - (a.priority ?? 0) || a.host.localeCompare(b.host));
    const reports = JSON.parse(app.reports || '[]').filter(report => report.format === 1);
    const alive = reports.filter(({host}) => host === app.host ? hasOwner : standbys.some(standby => standby.host === host));
    return el('section.card.application', {},
      el('header', {}, el('h3', {}, app.name), hasOwner ? this.badge('running', 'good') : this.badge('no owner', 'bad'),
        el('span.owner', {}, (hasOwner ? 'on ' : 'last on ') + app.host)),
      this.table('Problems', ['Problem', 'Host', 'Since', 'Details'], this.problemRows(alive),
        hasOwner ? 'None reported.' : 'Without an owner, only rqlite-run --status shows the problems of the cluster, such as a full one.'),
      this.table('Standbys', ['Host', 'State', 'Lag', 'Priority'], standbys.map(standby => this.standbyRow(standby)), 'None.'),
      this.table('Size', ['Data', 'Size', 'Limit'], this.sizeRows(app, files, reports.find(({host}) => host === app.host)), 'No data.'),
      this.table('History', ['Owner', 'From', 'Reason', 'Without an owner'], history.map(term => [term.host, this.time(term.at),
        el('span', {}, term.planned ? null : this.badge('unplanned', 'warn'), ' ', term.reason), (term.down_ms / 1000).toFixed(1) + ' s']),
      'None recorded.'));
  },
};
