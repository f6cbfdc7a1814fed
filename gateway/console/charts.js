/* The Activity tab's history, from /metrics/samples: a chart for each metric, with a line for each node, and the events. */
'use strict';

const Charts = {
  RANGES: {'': {ms: 1800e3, step: 10e3, label: '30 min'}, '&day': {ms: 86400e3, step: 100e3, label: '24 h'}},
  COLOURS: 5,
  GAP_MS: 100,
  EVENTS: {'slow query': 'warn', 'schema change': 'info', 'new leader': 'good'},
  OUTCOMES: {failed: 'bad', unknown: 'warn', 'rolled back': 'warn'},
  range: null,
  end: 0,
  nodes: [], // {id, points, events}; a point is a sample's values, and the times `from` and `at`
  pointer: null, // its position, from 0 to 1

  /* [title, value of a point, format, least top of the axis, whether nodes add up] */
  metrics() {
    const count = n => n.toLocaleString('en', {notation: 'compact', maximumSignificantDigits: 2}), time = s => duration(s).replace(/\.0+ /, ' ');
    // The samples at a start and a stop cover only a moment.
    const rate = key => p => p.period[key] * 1000 / Math.max(p.period.duration, 5000);
    const latency = key => p => p.period.requests ? p.period[key] / 1e6 : null;
    return [['Requests per second', rate('requests'), count, 2, true], ['Median latency', latency('latency_median'), time, 0.001],
      ['p99 latency', latency('latency_p99'), time, 0.001], ['Errors per second', rate('errors'), count, 1, true],
      ['Conflicts per second', rate('conflicts'), count, 1, true], ['Lock waits per second', rate('lock_waits'), count, 1, true],
      ['Replica lag, in entries', p => p.node.lag, count, 10], ['Database size', p => p.node.db_size, size, 1e4], ['Memory', p => p.node.memory, size, 1e6]];
  },

  load({time, nodes}, range) {
    this.range = this.RANGES[range];
    this.end = Date.parse(time);
    this.nodes = nodes.sort((a, b) => a.id.localeCompare(b.id, 'en', {numeric: true})).map(({id, values, events}) => ({id, events,
      points: values.map(({timestamp, values}) => {
        const at = Date.parse(timestamp); // a frozen node covers the time of its freeze, which is a gap too
        return {...values, at, from: at - Math.min(values.period.duration, 1.5 * this.range.step)};
      })}));
  },

  /* The first sample of each term that had a leader, except for the term in which the samples begin. */
  leaderChanges() {
    const terms = new Map(), points = this.nodes.flatMap(n => n.points.map(p => ({id: n.id, at: p.at, ...p.raft}))).sort((a, b) => a.at - b.at);
    for (const {id, at, term, role} of points) {
      if (!terms.has(term)) terms.set(term, {at, term});
      if (role === 'Leader') terms.get(term).id = id;
    }
    return [...terms.values()].filter(t => t.id && t.term > points[0].term);
  },

  x(at) { return Math.min(100, Math.max(0, 100 - 100 * (this.end - at) / this.range.ms)).toFixed(2); },

  clock(at) { return new Date(at).toLocaleString([], {timeStyle: 'medium', ...this.range.ms > 3600e3 && {dateStyle: 'short'}}); },

  svg(tag, attributes, ...children) {
    const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
    for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
    e.append(...children);
    return e;
  },

  /* A path in a 100 by 100 box. An isolated value is a subpath without length. */
  path(points, value, top) {
    return points.map((p, i) => {
      if (value(p) === null) return '';
      const before = points[i - 1], xy = this.x(p.at) + ' ' + (100 - 100 * value(p) / top).toFixed(2);
      return before && value(before) !== null && p.from - before.at < this.GAP_MS ? 'L' + xy : 'M' + xy + 'h0';
    }).join('');
  },

  card([title, value, format, least], changes) {
    const peak = Math.max(least, ...this.nodes.map(n => Math.max(...n.points.map(value))));
    const top = [1, 2, 4, 6, 10].map(n => n * 10 ** Math.floor(Math.log10(peak))).find(n => n >= peak) ?? peak;
    const plot = this.svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': title + ', last ' + this.range.label},
      this.svg('path', {class: 'grid', d: 'M0 0H100M0 50H100M0 100H100'}),
      this.svg('path', {class: 'leader-change', d: changes.map(c => 'M' + this.x(c.at) + ' 0V100').join('')}),
      ...this.nodes.flatMap((n, i) => {
        const d = this.path(n.points, value, top), series = 'series-' + i % this.COLOURS;
        return [this.svg('path', {class: series, d}), this.svg('path', {class: series + ' dots', d: d.match(/M[^ML]*(?=M|$)/g)?.join('') ?? ''})];
      }),
      this.svg('path', {class: 'pointer'}));
    plot.addEventListener('pointermove', e => {
      const box = plot.getBoundingClientRect();
      this.point((e.clientX - box.left) / box.width);
    });
    plot.addEventListener('pointerleave', () => this.point(null));
    return el('div.card.chart', {}, el('h3', {}, title), el('p.legend'),
      el('div.y-axis', {'aria-hidden': 'true'}, ...[format(top), format(top / 2), '0'].map(text => el('span', {}, text))), plot,
      el('div.x-axis', {}, el('span', {}, this.range.label + ' ago'), el('time'), el('span', {}, 'now')));
  },

  /* Shows the values under the pointer in every chart, or the latest ones. */
  point(pointer) {
    this.pointer = pointer;
    const at = pointer === null ? this.end : this.end - (1 - pointer) * this.range.ms;
    const shown = this.nodes.map(({points}) => points.find(p => p.from <= at && at <= p.at)
      ?? (this.end - at < this.range.step && this.end - points.at(-1)?.at < 2 * this.range.step ? points.at(-1) : undefined));
    this.metrics().forEach(([, value, format, , adds], m) => {
      const card = $('charts').children[m], values = shown.map(p => p ? value(p) : null), known = values.filter(v => v !== null);
      card.querySelector('.legend').replaceChildren(
        el('strong', {title: adds ? 'Sum of all nodes' : 'Highest of all nodes'}, known.length ? format(adds ? known.reduce((a, b) => a + b) : Math.max(...known)) : '–'),
        ...values.map((v, i) => el('span.series-' + i % this.COLOURS, {title: 'Node ' + this.nodes[i].id}, v === null ? '–' : format(v))));
      card.querySelector('.pointer').setAttribute('d', pointer === null ? '' : 'M' + this.x(at) + ' 0V100');
      card.querySelector('time').textContent = pointer === null ? '' : this.clock(shown.find(Boolean)?.at ?? at);
    });
  },

  showEvents(changes) {
    const events = [...changes.map(c => ({at: c.at, node: c.id, kind: 'new leader', text: `Node ${c.id} leads in term ${c.term}`})),
      ...this.nodes.flatMap(n => n.events.map(e => ({...e, at: Date.parse(e.timestamp), node: n.id})))];
    const items = events.filter(e => this.end - e.at <= this.range.ms).sort((a, b) => b.at - a.at)
      .map(e => ({...e, id: [this.range.ms, e.node, e.kind, e.timestamp ?? e.at, e.text ?? e.sql].join()}));
    const cell = (label, text, kind = '') => el('td' + kind, {'data-label': label}, text || '–');
    Activity.updateRows('events', items, e => el('tr', {}, cell('Time', this.clock(e.at)),
      el('td', {}, el('span.badge.' + (this.OUTCOMES[e.outcome] ?? this.EVENTS[e.kind] ?? 'info'), {}, e.kind + (e.outcome ? ', ' + e.outcome.replace('unknown', 'outcome unknown') : ''))),
      el('td.statement', {}, e.text ?? Activity.code(e.sql)), cell('Duration', e.duration && duration(e.duration), '.number'),
      cell('Raft index', e.raft_index && String(e.raft_index), '.number'), cell('User', e.user), cell('Node', e.node)), () => {});
    $('events-title').parentNode.hidden = items.length === 0;
  },

  show() {
    const changes = this.leaderChanges();
    $('charts-key').replaceChildren(...this.nodes.map((n, i) => el('span.series-' + i % this.COLOURS, {}, 'Node ' + n.id)),
      ...changes.length ? [el('span.leader-change', {}, 'New leader')] : []);
    $('charts').replaceChildren(...this.metrics().map(metric => this.card(metric, changes)));
    this.point($('charts').matches(':hover') ? this.pointer : null);
    this.showEvents(changes);
  },
};
