/* The transaction that stays open from one run to the next [console#transactions].
 *
 *     none --BEGIN--> open --COMMIT, ROLLBACK--> none
 *     none --a text was to leave one open, and has not--> lost
 *                     open --the node has given it up, or a statement has no answer--> lost --ROLLBACK--> none
 *                     open --COMMIT has no answer--> unsure --COMMIT again, ROLLBACK--> none
 *
 * Only its author's COMMIT or ROLLBACK leads back to none: what was meant for the transaction never runs outside it. */
'use strict';

const Transaction = {
  state: 'none',
  name: '', // as the last answer has it

  become(state, why = '') {
    const [kind, title, text] = {
      none: ['', '', ''],
      open: ['warn', 'Transaction open.', 'Only what you run here sees its changes, until you commit.'],
      lost: ['bad', 'Transaction lost.', 'None of it is kept, and nothing is run until you roll back.'],
      unsure: ['bad', 'Outcome unknown.', 'Commit again to hear what has become of the transaction: it is never done twice.'],
    }[state];
    this.state = state;
    if (state === 'none') this.name = '';
    $('tx').hidden = state === 'none';
    $('tx').className = 'bar banner ' + kind;
    $('tx-title').textContent = title;
    $('tx-text').textContent = text + (why && ' (' + why + ')');
    $('tx-commit').hidden = state === 'lost';
  },

  /* Why must a text that begins with this statement not be run?  Empty if it may. */
  whyNot(sql) {
    const {kind} = controlOf(sql);
    if (this.state === 'lost' && kind !== 'rollback') return 'the transaction is lost. ROLLBACK ends it.';
    if (this.state === 'unsure' && !endsTransaction(kind)) return 'nobody knows whether the transaction was committed. COMMIT asks again.';
    return '';
  },

  /* One request.  An error of all of it is thrown, as it leaves open what was done. */
  async post(endpoint, params, statements, signal) {
    const a = await postStatements(endpoint, [...params, 'tx=' + encodeURIComponent(this.name || 'new')], statements, signal);
    if (a.error) throw new Error(a.error);
    this.name = a.tx || '';
    return a;
  },

  send(endpoint, params, statements, signal) {
    return send(endpoint, params, statements, signal, this.post.bind(this));
  },

  /* The answer for one of the parts that partsWithin() makes. */
  async sendPart(endpoint, params, part, signal) {
    if (this.state === 'none') return this.begin(part.list[0].sql, params, signal);
    const texts = part.list.map(s => s.sql), {kind} = controlOf(texts[0]);
    if (kind === 'commit') return this.commit(signal);
    if (kind === 'rollback') return this.rollback(signal);
    if (kind === 'begin') return {results: [{error: 'cannot start a transaction within a transaction'}]};
    try {
      return await this.send(endpoint, part.transaction ? [...params, 'transaction'] : params, texts, signal);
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
    const locks = /^BEGIN (?:IMMEDIATE|EXCLUSIVE)$/i.test([...tokens(sql)].slice(0, 2).join(' '));
    const a = await this.send('request', params, [locks ? 'BEGIN IMMEDIATE' : 'BEGIN'], signal).catch(e => { throw this.lose(e); });
    if (!this.name) throw this.lose(new Error('The node has opened no transaction.'));
    this.become('open');
    return a;
  },

  /* It is the same request each time, whatever has been chosen on the page since. */
  async commit(signal) {
    try {
      const a = await this.send('request', ['timings'], ['COMMIT'], signal);
      this.become(a.tx ? 'open' : 'none'); // a deferred foreign key keeps it open
      return a;
    } catch (e) {
      if (e.status === 409 || e.status === 413) this.become('none');
      else if (!changesNothing(e)) this.become('unsure');
      throw e;
    }
  },

  /* It needs no answer: what nobody commits is never done.  Unless a COMMIT is under way. */
  async rollback(signal) {
    const unsure = this.state === 'unsure';
    const a = this.name && await this.send('request', ['timings'], ['ROLLBACK'], signal).catch(() => null);
    this.become('none');
    if (unsure && !a) throw new Error('The transaction is over, but its COMMIT may have been carried out: look at the data.');
    return a || {results: [{}]};
  },

  /* The page goes, and the node need not wait for it.  The browser may bring the page back as it is. */
  leave() {
    if (this.state !== 'open') return;
    fetch(NODE + 'db/request?tx=' + encodeURIComponent(this.name), {method: 'POST', keepalive: true, body: '["ROLLBACK"]',
      headers: {...BY_PAGE, 'Content-Type': 'application/json'}}).catch(() => { /* then it ends by idling */ });
    this.become('lost', 'the page was left');
  },
};

const endsTransaction = kind => kind === 'commit' || kind === 'rollback';

/* Does this refusal leave the transaction as it was? */
const changesNothing = e => e instanceof NotAllowed || e.status === 400 || e.status === 503;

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
