/* The transaction that stays open from one run to the next [console#transactions].
 *
 *     none --BEGIN--> open --COMMIT, ROLLBACK--> none
 *     none --a text was to leave one open, and has not--> lost
 *                     open --the node has given it up, or a statement has no answer--> lost --ROLLBACK--> none
 *                     open --COMMIT has no answer--> unsure --COMMIT again, ROLLBACK--> none
 *
 * Only its author's COMMIT or ROLLBACK leads back to none: what was meant for the transaction never runs outside it. */
'use strict';

/* The page's SQL connection [http-api#connections]. */
const Connection = {
  // Browsers repeat a request when a socket breaks. The node recognises it by its ID and serial.
  id: Array.from(crypto.getRandomValues(new Uint32Array(4)), n => n.toString(16)).join('-'),
  serial: 0,
  state: '',
  settings: '',
  autocommit: true,
  hasTemp: false,
  detach: false, // the state names a transaction that has ended
  idle: Promise.resolve(),

  /* tx=- makes an older node refuse the request instead of ignoring the state. */
  query(option = '') {
    return 'tx=-&connection=' + this.state + '&connection_options=' + (this.detach ? 'detach,' : '') + option;
  },

  update(report) {
    // Only the old state can repeat a COMMIT.
    if (!report || !this.autocommit && ['NOT_EXECUTED', 'OUTCOME_UNKNOWN'].includes(report.failure)) return;
    Object.assign(this, {state: report.state, settings: report.settings || '', autocommit: report.autocommit,
      hasTemp: !!report.has_temp, detach: false});
  },

  /* Each request needs the state from the one before it. */
  post(...args) {
    const response = this.idle.then(() => this.postNow(...args));
    this.idle = response.catch(() => null);
    return response;
  },

  async postNow(endpoint, params, statements, signal) {
    const key = {'Idempotency-Key': this.id, 'Idempotency-Serial': String(++this.serial)};
    // Aborting only disconnects, which does not stop a write, nor a read at once.
    const tag = 'tag=' + this.id + '-' + this.serial;
    const cancel = () => ask('db/activity?' + tag, {method: 'DELETE', keepalive: true})
      .catch(e => alertText('The cancel failed, so the statement may still be running. ' + e.message));
    signal?.addEventListener('abort', cancel);
    try {
      const a = await postStatements(endpoint, [this.query(), tag, ...params], statements, signal, endpoint === 'query' ? {} : key);
      this.update(a.connection);
      return a;
    } catch (e) {
      if (!e.body?.startsWith('{')) throw e;
      const {error, connection} = JSON.parse(e.body);
      this.update(connection);
      throw Object.assign(new Refused(error, e.status), {failure: connection?.failure});
    } finally {
      signal?.removeEventListener('abort', cancel);
    }
  },

  /* Ends the open transaction, if any, even without a response. */
  async rollback(signal) {
    if (!this.autocommit) await send('request', [], ['ROLLBACK'], signal).catch(() => null);
    this.detach ||= !this.autocommit;
    this.autocommit = true;
  },

  /* A request that outlives the page. */
  postLast(statements, option) {
    return fetch(NODE + 'db/request?' + this.query(option), {method: 'POST', keepalive: true, body: JSON.stringify(statements),
      headers: {...BY_PAGE, 'Content-Type': 'application/json'}}).catch(() => { /* the leader cleans up later */ });
  },
};

const Transaction = {
  state: 'none',
  listed: [], // the items of /db/activity that may be this transaction

  become(state, why = '') {
    this.state = state;
    this.listed = [];
    this.show(state, why);
  },

  show(state, why = '') {
    const [kind, title, text] = {
      none: ['', '', ''],
      open: ['warn', 'Transaction open.', 'Only what you run here sees its changes, until you commit.'],
      lost: ['bad', 'Transaction lost.', 'None of it is kept, and nothing is run until you roll back.'],
      unsure: ['bad', 'Outcome unknown.', 'Commit again to get the outcome: the transaction is never applied twice.'],
    }[state];
    $('tx').hidden = state === 'none';
    $('tx').className = 'bar banner ' + kind;
    $('tx-title').textContent = title;
    $('tx-text').textContent = text + (why && ' (' + why + ')');
    $('tx-commit').hidden = state === 'lost';
  },

  /* After a run: the node lists an open transaction with its last statement. */
  async identify(statements) {
    if (this.state !== 'open') return;
    this.show('open');
    const {activity = []} = await poll('db/activity').then(JSON.parse).catch(() => ({}));
    const ours = activity.filter(item => item.kind === 'transaction' && item.sql && statements.some(sql => sql.includes(item.sql.trim())));
    if (this.state === 'open' && ours.length > 0) this.listed = ours;
  },

  /* Only the bar changes. The next statement gets the node's own verdict, so a false alarm loses nothing. */
  async check() {
    const {listed} = this;
    if (listed.length === 0) return;
    const {activity = [], warnings} = await poll('db/activity').then(JSON.parse).catch(e => ({warnings: [e.message]}));
    if (listed !== this.listed || running) return;
    if (listed.some(({id}) => activity.some(item => item.id === id))) this.show('open');
    else if (warnings?.length && [listed[0].node, ''].includes(Seen.leader)) this.show('open', 'it may be lost, because a node does not respond');
    else this.show('lost', 'the cluster no longer has it');
  },

  /* Why must a text that begins with this statement not be run?  Empty if it may. */
  whyNot(sql) {
    const {kind} = controlOf(sql);
    if (this.state === 'lost' && kind !== 'rollback') return 'the transaction is lost. ROLLBACK ends it.';
    if (this.state === 'unsure' && !endsTransaction(kind)) return 'it is unknown whether the transaction was committed. Repeat COMMIT to find out.';
    return '';
  },

  /* The answer for one of the parts that partsWithin() makes. */
  async sendPart(endpoint, params, part, signal) {
    if (this.state === 'none') return this.begin(part.list[0].sql, params, signal);
    const texts = part.list.map(s => s.sql), {kind} = controlOf(texts[0]);
    if (kind === 'commit') return this.commit(signal);
    if (kind === 'rollback') return this.rollback(signal);
    try {
      const a = await (part.transaction ? send(endpoint, kind ? params : [...params, 'transaction'], texts, signal)
        : sendReads(endpoint, params, texts, signal));
      if (Connection.autocommit || a.error) throw new Error('transaction lost: ' + errorOf(a));
      return a;
    } catch (e) {
      throw changesNothing(e) ? e : this.lose(e);
    }
  },

  /* Gives the error to show. */
  lose(e) {
    const why = e.name === 'AbortError' ? 'Cancelled.' : e.message;
    this.become('lost', why.replace(/^transaction lost: | \(409\)$|\.$/g, ''));
    return new Error(why);
  },

  /* After a text that was to leave one open.  One that has not begun is lost, too: its author may go on without looking. */
  expectOpen() {
    if (this.state === 'none') this.become('lost', 'it has not begun');
  },

  async begin(sql, params, signal) {
    const a = await send('request', params, [[...tokens(sql)].join(' ')], signal).catch(e => { throw this.lose(e); });
    if (Connection.autocommit) throw this.lose(new Error(errorOf(a) || 'The node has opened no transaction.'));
    this.become('open');
    return a;
  },

  /* It is the same request each time, whatever has been chosen on the page since. */
  async commit(signal) {
    try {
      const a = await send('request', ['timings'], ['COMMIT'], signal);
      this.become(Connection.autocommit ? 'none' : 'open'); // a deferred foreign key keeps it open
      return a;
    } catch (e) {
      if (Connection.autocommit) this.become('none');
      else if (!changesNothing(e)) this.become('unsure');
      throw e;
    }
  },

  /* It needs no answer: what nobody commits is never done.  Unless a COMMIT is under way. */
  async rollback(signal) {
    const unsure = this.state === 'unsure';
    await Connection.rollback(signal);
    this.become('none');
    if (unsure) throw new Error('The transaction is over, but its COMMIT may have been applied: check the data.');
    return {results: [{}]};
  },

  /* The page goes, and the node need not wait for it.  The browser may bring the page back as it is. */
  async leave(mayReturn) {
    if (this.state === 'unsure') return;
    let sent;
    if (!mayReturn && Connection.hasTemp) sent = Connection.postLast([], 'close');
    else if (this.state === 'open') sent = Connection.postLast(['ROLLBACK']);
    if (this.state === 'open') this.become('lost', 'the page was left');
    await sent;
  },
};

const errorOf = a => a.error || a.results?.find(r => r.error)?.error;
const endsTransaction = kind => kind === 'commit' || kind === 'rollback';

/* Does this refusal leave the transaction as it was? */
const changesNothing = e => e instanceof NotAllowed || (e.failure ? ['NOT_EXECUTED', 'LOCKED'].includes(e.failure) : e.status === 400);

/* The requests for statements, {sql, number}, in the open transaction.  Each is undone if it fails.  The node does that by a
 * savepoint, which must not cross those of the author: so these go alone, as do BEGIN and the end. */
function partsWithin(list) {
  const out = [], writes = !list.every(s => isQuery(s.sql));
  let part = null;
  for (const s of list) {
    const alone = !!controlOf(s.sql).kind;
    if (!part || alone) out.push(part = {first: s.number, within: true, transaction: writes, list: []});
    part.list.push(s);
    if (alone) part = null;
  }
  return out;
}
