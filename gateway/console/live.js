/* A result that keeps itself up to date, by /db/watch.  Not by an EventSource: that cannot send our header, tell why it was
 * refused, or notice a connection that has gone silent. */
'use strict';

const Live = {
  RETRY_MS: 1000,
  SILENCE_MS: 25000, // the node says something every ten seconds at least
  PROBE_MS: 1000, PROBE_TIMEOUT_MS: 3000,
  MOST: 3, // a browser has six connections to a node, and the rest of the page needs some
  watches: new Map(), // card -> what stops its watch, the oldest first
  connections: new Set(), // a function that ends each

  /* What a transaction sees nobody else does. */
  suits: sql => /^(?:SELECT|VALUES)$/.test(verb(sql)) && Transaction.state === 'none',

  /* A card that leaves the page is not watched any more. */
  begin() {
    new MutationObserver(() => {
      for (const [card, stop] of this.watches) if (!card.isConnected) stop();
    }).observe($('results'), {childList: true});
    this.probe();
  },

  /* A frozen node keeps its streams open, and a result must not pass for current until their silence shows it. */
  async probe() {
    const ends = [...this.connections], signal = AbortSignal.timeout(this.PROBE_TIMEOUT_MS);
    if (ends.length > 0 && !document.hidden) await ask('console/user', {signal}).catch(() => signal.aborted && ends.forEach(end => end()));
    setTimeout(() => this.probe(), this.PROBE_MS);
  },

  /* Give a card its switch. */
  offer(card, sql, place) {
    const box = el('input', {type: 'checkbox', role: 'switch', onchange: () => box.checked ? start() : this.watches.get(card)()});
    const state = el('span.badge', {role: 'status', hidden: true});
    const control = el('span.live', {}, state, el('label.check', {title: 'Keep this result up to date'}, box, 'Live'));
    const say = (kind, text) => Object.assign(state, {className: 'badge ' + kind, textContent: text, hidden: !text});
    const start = () => {
      const controller = new AbortController();
      if (this.watches.size >= this.MOST) this.watches.values().next().value('not live: only ' + this.MOST + ' results can be');
      this.watches.set(card, why => {
        controller.abort();
        this.watches.delete(card);
        box.checked = false;
        say('warn', why || '');
      });
      say('warn', 'connecting');
      this.keep(sql, controller.signal, a => {
        if (!a.error) this.show(card, control, plainCard(a.results[0] || {}, sql, place));
        say(errorOf(a) ? 'warn' : 'good', a.error ? 'not live: ' + a.error : errorOf(a) ? 'the query fails' : 'up to date');
      }).catch(e => controller.signal.aborted || this.watches.get(card)('not live: ' + e.message));
    };
    card.firstChild.append(control);
  },

  /* What is in the new card goes into the old one.  The switch keeps the focus, and the reader his place. */
  show(card, control, fresh) {
    const head = card.firstChild, {scrollTop = 0, scrollLeft = 0} = card.querySelector('.scroll') || {};
    const rows = card.querySelectorAll('tbody tr').length, focused = document.activeElement === card.querySelector('.scroll');
    for (const old of [...head.children, ...card.children]) if (old !== head && old !== control) old.remove();
    control.before(...fresh.firstChild.children);
    card.append(...[...fresh.children].slice(1));
    const more = card.querySelector('.more'), scroll = card.querySelector('.scroll');
    while (more && !more.hidden && card.querySelectorAll('tbody tr').length < rows) more.lastChild.click();
    scroll?.scrollTo(scrollLeft, scrollTop);
    if (focused) scroll?.focus({preventScroll: true});
  },

  /* Tell each answer, and {error} whenever the connection is lost, until the signal.  Throws what trying again would not mend. */
  async keep(sql, signal, tell) {
    while (!signal.aborted) {
      const error = await this.listen(sql, signal, tell).catch(e => {
        if (e instanceof NotAllowed || e instanceof Refused && e.status < 500 && e.status !== 429) throw e;
        return e instanceof Refused ? e.message : 'the node cannot be reached';
      });
      if (!signal.aborted) tell({error: error + '; trying again'});
      await new Promise(resolve => setTimeout(resolve, this.RETRY_MS));
    }
  },

  /* One connection.  Gives why it has ended.  Of messages that come together only the last is worth showing. */
  async listen(sql, signal, tell) {
    const own = new AbortController(), end = () => own.abort();
    let timer = setTimeout(end, this.SILENCE_MS), rest = '';
    signal.addEventListener('abort', end);
    this.connections.add(end);
    try {
      const r = await request('db/watch?blob_array&exact&q=' + encodeURIComponent(sql), {signal: own.signal});
      for (const reader = r.body.pipeThrough(new TextDecoderStream()).getReader(); ;) {
        const {value, done} = await reader.read();
        if (done || signal.aborted) return 'the node has ended it';
        clearTimeout(timer);
        timer = setTimeout(end, this.SILENCE_MS);
        rest += value;
        if (!value.includes('\n')) continue;
        const messages = rest.split('\n\n');
        rest = messages.pop();
        const last = messages.filter(m => !m.startsWith(':')).pop();
        if (!last) continue;
        const answer = parseExact(last.slice(last.indexOf('data: ') + 6));
        if (last.startsWith('event: error')) return answer.error;
        tell(answer);
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      this.connections.delete(end);
      end();
    }
  },
};
