/* The Activity tab. It shows other users' SQL, which must only ever become text nodes. */
'use strict';

const Activity = {
  POLL_MS: 2000,
  TOP: 20,
  COUNTERS: {calls: 'Calls', total_time: 'Total', max_time: 'Longest', wait_time: 'Waiting', rows: 'Rows',
    full_scan_steps: 'Scan steps', conflicts: 'Conflicts', errors: 'Errors'},
  DENIED: {
    charts: 'Charts need the status permission.',
    running: 'Listing statements needs the status, query, execute or load permission.',
    top: 'Statement statistics need the status permission.',
  },
  sort: 'total_time',
  isLimited: false,
  timer: 0,
  chartsDue: 0, // there is no new sample before this time
  loading: new Map(), // section -> its latest request
  denied: new Map(), // section -> its refusal; asked again when the tab is opened
  cancels: 0, // while there are any, the rows stay where they are, for a second click would hit another one

  begin() {
    $('top-head').append(...Object.entries(this.COUNTERS).map(([key, label]) => el('th.number', {scope: 'col', id: 'top-' + key},
      el('button.link', {type: 'button', onclick: () => { this.sort = key; this.refresh('top'); }}, label))));
    $('top-reset').addEventListener('click', () => guarded(async () => {
      await ask('db/statements?cluster', {method: 'DELETE'});
      await this.refresh('top');
    }));
    $('charts-range').addEventListener('change', () => this.refresh('charts'));
  },

  /* Sections load independently, so that a slow or forbidden one does not hide the others. */
  poll(opened) {
    clearTimeout(this.timer);
    if (current !== 'activity') return;
    this.timer = setTimeout(() => this.poll(false), this.POLL_MS);
    if (!opened && (document.hidden || !$('activity-auto').checked)) return;
    if (opened) this.denied.clear();
    for (const section of Object.keys(this.DENIED))
      if (!this.loading.has(section) && !this.denied.has(section) && (opened || section !== 'charts' || performance.now() >= this.chartsDue)) this.refresh(section);
  },

  async refresh(section) {
    const response = poll({charts: 'metrics/samples?cluster' + $('charts-range').value, running: 'db/activity',
      top: 'db/statements?cluster&limit=' + this.TOP + '&sort=' + this.sort}[section]);
    this.loading.set(section, response);
    const body = await response.catch(e => e), note = $(section + '-note');
    if (this.loading.get(section) !== response) return;
    this.loading.delete(section);
    if (section === 'running' && this.cancels > 0) return;
    if (body instanceof NotAllowed) this.denied.set(section, body.isWrongPassword ? body.message : this.DENIED[section]);
    $(section).hidden = body instanceof Error;
    note.classList.toggle('error', body instanceof Error && !this.denied.has(section));
    note.textContent = this.denied.get(section) ?? (body instanceof Error ? body.message : this[section](body));
    $('running-scope').textContent = this.denied.has('top') || this.isLimited ? 'your own statements only' : 'on all nodes';
  },

  /* Keeps existing rows, so that focus, selection and open plans survive a refresh. */
  updateRows(section, items, create, update) {
    const body = $(section).querySelector('tbody'), rows = new Map([...body.rows].map(row => [row.dataset.id, row]));
    const ids = new Set(items.map(item => item.id));
    for (const [id, row] of rows) if (!ids.has(id)) row.remove();
    items.forEach((item, i) => {
      const row = rows.get(item.id) || create(item);
      row.dataset.id = item.id;
      update(row, item);
      if (body.rows[i] !== row) body.insertBefore(row, body.rows[i] || null);
    });
    $(section).hidden = items.length === 0;
  },

  code: sql => el('code', {}, ...colours(sql, Editor.names).map(([piece, kind]) => kind ? el('span.' + kind, {}, piece) : piece)),

  /* charts(), running() and top() each render a response and return the note to show below it. */

  charts(text) {
    const history = JSON.parse(text);
    Charts.load(history, $('charts-range').value);
    Charts.show();
    this.chartsDue = performance.now() + Charts.range.step / 2;
    return history.warnings ? 'This history is incomplete: ' + history.warnings.join('; ') : '';
  },

  running(text) {
    const {activity, warnings = []} = JSON.parse(text);
    this.updateRows('running', activity, item => el('tr', {}, el('td.statement'),
      el('td', {'data-label': 'State'}), el('td.number', {'data-label': 'Elapsed'}), el('td', {'data-label': 'Kind'}),
      el('td', {'data-label': 'User'}, item.user || '–'), el('td', {'data-label': 'Node'}, item.node),
      el('td.number', {}, el('button', {type: 'button', onclick: e => guarded(() => this.cancel(item.id, e.target))}, 'Cancel'))),
    (row, item) => {
      const [sql, state, elapsed, kind] = row.cells;
      if (sql.textContent !== item.sql) sql.replaceChildren(this.code(item.sql));
      state.replaceChildren(item.cancelled ? el('span.badge.bad', {}, 'cancelling')
        : el('span.badge.' + ({running: 'good', waiting: 'warn'}[item.state] || 'info'), {}, item.state + (item.waiting_for ? ' for ' + item.waiting_for : '')));
      if (item.lease) state.append(' ', el('span.badge.warn', {}, 'holds lease'));
      elapsed.textContent = duration(item.elapsed);
      kind.textContent = item.kind;
    });
    return warnings.length ? 'This list is incomplete: ' + warnings.join('; ') : activity.length ? '' : 'Nothing is running.';
  },

  async cancel(id, button) {
    button.disabled = true;
    this.cancels++;
    try {
      await ask('db/activity/' + encodeURIComponent(id), {method: 'DELETE'});
      button.textContent = 'Cancelled';
      Transaction.check();
    } catch (e) {
      button.disabled = false;
      throw e.status === 404 ? new Error('Not cancelled: it has ended, or belongs to another user and you lack the leader-ops permission.') : e;
    } finally {
      setTimeout(() => { this.cancels--; this.refresh('running'); }, DOUBLE_CLICK_MS);
    }
  },

  top(text) {
    const {enabled, since, statements, warnings, hidden} = JSON.parse(text), keys = Object.keys(this.COUNTERS);
    this.isLimited = hidden;
    for (const key of keys) $('top-' + key).setAttribute('aria-sort', key === this.sort ? 'descending' : 'none');
    $('top-reset').hidden = !enabled || hidden;
    $('top-scope').textContent = enabled ? 'on all nodes since ' + new Date(since).toLocaleString() : '';
    this.updateRows('top', statements, item => el('tr', {}, el('td.statement', {}, this.details(item)),
      ...keys.map(key => el('td.number', {'data-label': this.COUNTERS[key]}))),
    (row, item) => keys.forEach((key, i) => {
      row.cells[i + 1].textContent = key.endsWith('_time') ? duration(item[key]) : number(item[key]);
      row.cells[i + 1].classList.toggle('muted', item[key] === 0);
    }));
    if (!enabled) return 'Statement statistics are off (-statement-stats=false).';
    if (warnings) return 'This list is incomplete: ' + warnings.join('; ');
    if (this.isLimited) return 'A user with table permissions does not see these statistics.';
    return statements.length ? '' : 'No statements yet.';
  },

  details(item) {
    const plan = el('pre.plan');
    const ontoggle = async e => {
      if (e.target.open) plan.textContent = await this.plan(item).catch(error =>
        error instanceof NotAllowed ? 'Query plans need the query permission.' : 'No query plan: ' + error.message);
    };
    return el('details', {ontoggle}, el('summary', {title: 'Show the query plan'}, this.code(item.sql + (item.truncated ? ' …' : ''))), plan);
  },

  async plan({sql, parameters, truncated}) {
    if (truncated) return 'No query plan: the statement is too long.';
    const plannable = /^(?:SELECT|VALUES|WITH|INSERT|REPLACE|UPDATE|DELETE)$/i.test(firstWord(sql)) && !sql.endsWith('*/');
    const rows = plannable ? await rowsOf('EXPLAIN QUERY PLAN ' + sql, ...Array(parameters).fill(null)) : [];
    const depths = new Map();
    return rows.map(([id, parent, , detail]) => {
      depths.set(id, (depths.get(parent) ?? -1) + 1);
      return '  '.repeat(depths.get(id)) + detail;
    }).join('\n') || 'This statement has no query plan.';
  },
};
