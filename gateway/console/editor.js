/* Colours and completion for the text area [console#web-console].  It stays a text area, with the browser's undo and selection:
 * its letters are transparent, and a coloured copy lies behind them. */
'use strict';

const COLOURED_MAX = 20000, CHOICES_SHOWN = 12;

const Editor = {
  names: namesOf([], []),
  lessons: 0,
  from: 0, choices: [], chosen: 0,
  moved: false, // among the choices: only then Enter takes one, and is no new line

  /* Ask for the names of the schema.  Who may not read them, or has no answer, keeps those that are known. */
  async learn(level) {
    const lesson = ++this.lessons, rows = result => result.values || [];
    const results = async statements => (await postStatements('query', ['level=' + level], statements.map(uncounted))).results;
    try {
      const [found, functions] = await results([
        "SELECT name FROM sqlite_master WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name",
        'SELECT DISTINCT name FROM pragma_function_list ORDER BY name']);
      const tables = rows(found).flat();
      // A statement for each, as that of a broken view fails.
      const columns = tables.length ? await results(tables.map(t => 'SELECT name FROM pragma_table_xinfo(' + quoteText(t) + ')')) : [];
      if (lesson !== this.lessons) return;
      Applications.offer(tables);
      this.names = namesOf(tables.map((t, i) => [t, rows(columns[i]).flat()]), rows(functions).flat());
    } catch {
      return;
    }
    this.paint();
    showExample();
  },

  paint() {
    const text = $('sql').value, plain = text.length > COLOURED_MAX;
    $('sql').classList.toggle('coloured', !plain);
    $('sql-colours').replaceChildren(...plain ? [] : colours(text, this.names).map(([piece, kind]) =>
      kind ? el('span.' + kind, {}, piece) : piece), '\n'); // an empty last line has its height, too
    this.follow();
  },

  follow() {
    $('sql-colours').scrollTo($('sql').scrollLeft, $('sql').scrollTop);
  },

  /* Where the character at a place of the text is in the window. */
  rectangleAt(at) {
    const texts = document.createTreeWalker($('sql-colours'), NodeFilter.SHOW_TEXT), range = new Range();
    while (texts.nextNode() && at >= texts.currentNode.length) at -= texts.currentNode.length;
    range.setStart(texts.currentNode, at);
    range.setEnd(texts.currentNode, at + 1);
    return range.getBoundingClientRect();
  },

  /* asked: by a key for that, and not only by typing. */
  offer(asked) {
    const {value, selectionStart, selectionEnd} = $('sql');
    this.close();
    if (selectionStart !== selectionEnd || value.length > COLOURED_MAX) return;
    const {from, choices} = completions(value, selectionStart, this.names);
    if (choices.length === 0 || !asked && selectionStart - from < 2 && value[from - 1] !== '.') return;
    Object.assign(this, {from, choices: choices.slice(0, CHOICES_SHOWN), moved: asked});
    const list = $('sql-choices'), word = this.rectangleAt(from), box = $('sql').getBoundingClientRect();
    list.replaceChildren(...this.choices.map(({text, kind}, i) => el('li', {id: 'choice-' + i, role: 'option',
      onmousedown: e => { e.preventDefault(); this.take(i); }}, el('span.' + kind, {}, text), el('small', {}, kind))));
    list.hidden = false;
    list.style.top = word.bottom - box.top + 4 + 'px';
    list.style.left = Math.max(0, Math.min(word.left - box.left, box.width - list.offsetWidth)) + 'px';
    this.choose(0);
  },

  choose(i) {
    this.chosen = (i + this.choices.length) % this.choices.length;
    for (const [n, item] of [...$('sql-choices').children].entries()) item.setAttribute('aria-selected', n === this.chosen);
    $('sql').setAttribute('aria-activedescendant', 'choice-' + this.chosen);
  },

  take(i) {
    const {text} = this.choices[i];
    $('sql').setSelectionRange(this.from, $('sql').selectionEnd);
    if (!document.execCommand('insertText', false, text)) $('sql').setRangeText(text, this.from, $('sql').selectionEnd, 'end');
    this.paint();
    this.close();
  },

  close() {
    this.choices = [];
    $('sql-choices').hidden = true;
    $('sql').removeAttribute('aria-activedescendant');
  },

  onKey(e) {
    const open = this.choices.length > 0 && !(e.ctrlKey || e.metaKey || e.altKey || e.shiftKey || e.isComposing);
    if (e.ctrlKey && e.key === ' ') {
      this.offer(true);
    } else if (open && (e.key === 'ArrowDown' || e.key === 'ArrowUp')) {
      this.moved = true;
      this.choose(this.chosen + (e.key === 'ArrowDown' ? 1 : -1));
    } else if (open && (e.key === 'Tab' || e.key === 'Enter' && this.moved)) {
      this.take(this.chosen);
    } else {
      this.close();
      return;
    }
    e.preventDefault();
  },

  begin() {
    const area = $('sql');
    // A reload keeps the text.
    Login.ready.promise.then(() => {
      try { area.value ||= sessionStorage.getItem('rqlite-draft') || ''; } catch { /* private */ }
      window.addEventListener('pagehide', () => { try { sessionStorage.setItem('rqlite-draft', area.value); } catch { /* full, or private */ } });
      this.paint();
    });
    area.addEventListener('input', e => {
      this.paint();
      if (e.inputType === 'insertText' && e.data?.length === 1) this.offer(false); else this.close();
    });
    area.addEventListener('keydown', e => this.onKey(e));
    area.addEventListener('scroll', () => this.follow());
    area.addEventListener('focus', () => this.learn('none'));
    for (const type of ['blur', 'mousedown', 'wheel']) area.addEventListener(type, () => this.close(), {passive: true});
    this.paint();
    this.learn('none');
  },
};
