/* Live charts for the Activity tab, computed from successive samples of /metrics. */
'use strict';

const Charts = {
  WINDOW_MS: 120000,
  GAP_MS: 10000, // samples further apart are not connected
  SQL_ENDPOINT: /^\/(?:db\/(?:query|execute|request)|v[23]\/(?:pipeline|cursor)|rqlite\.v1\.Database\/(?:Run|Query|Execute))$/,
  previous: null,
  points: [],

  /* buckets: upper bound in seconds -> SQL requests that took at most that long. */
  parse(text, at) {
    const buckets = new Map();
    for (const [, endpoint, le, count] of text.matchAll(/^rqlite_http_request_duration_seconds_bucket\{endpoint="([^"]*)",le="([^"]*)"\} (\d+)$/gm)) {
      const bound = le === '+Inf' ? Infinity : Number(le);
      if (this.SQL_ENDPOINT.test(endpoint)) buckets.set(bound, (buckets.get(bound) || 0) + Number(count));
    }
    const index = name => Number(new RegExp('^rqlite_raft_' + name + '_index (\\d+)$', 'm').exec(text)?.[1] || 0);
    return {at, buckets, peers: [...parseLags(text).values()], unapplied: Math.max(0, index('commit') - index('applied'))};
  },

  /* Interpolates within cumulative [bound, count] buckets. Null without requests. */
  quantile(buckets, q) {
    const rank = q * buckets.at(-1)?.[1];
    if (!(rank > 0)) return null;
    const i = buckets.findIndex(([, count]) => count >= rank);
    const [low, below] = buckets[i - 1] || [0, 0], [high, count] = buckets[i];
    return high === Infinity ? low : low + (high - low) * (rank - below) / (count - below);
  },

  add(text, at) {
    const now = this.parse(text, at), before = this.previous;
    const point = {at, rate: null, median: null, p99: null, unapplied: now.unapplied, replica: now.peers.length ? Math.max(...now.peers) : null};
    if (before && at - before.at < this.GAP_MS) {
      const added = [...now.buckets].map(([bound, count]) => [bound, count - (before.buckets.get(bound) || 0)]);
      if (added.every(([, count]) => count >= 0)) { // else the node has restarted
        point.rate = (added.at(-1)?.[1] || 0) * 1000 / (at - before.at);
        point.median = this.quantile(added, 0.5);
        point.p99 = this.quantile(added, 0.99);
      }
    }
    this.previous = now;
    this.points = [...this.points.filter(p => at - p.at <= this.WINDOW_MS), point];
  },

  svg(tag, attributes, ...children) {
    const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
    for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
    e.append(...children);
    return e;
  },

  /* A path in a 100 by 100 box. An isolated value becomes a dot. */
  path(key, top) {
    return this.points.map((p, i) => {
      if (p[key] === null) return '';
      const before = this.points[i - 1], joined = before && before[key] !== null && p.at - before.at < this.GAP_MS;
      const xy = (100 - 100 * (this.previous.at - p.at) / this.WINDOW_MS).toFixed(2) + ' ' + (100 - 100 * p[key] / top).toFixed(2);
      return joined ? 'L' + xy : 'M' + xy + 'h0';
    }).join('');
  },

  /* series: {key of a point: label}. The axis reaches at least `least`. */
  card(title, series, format, least) {
    const keys = Object.keys(series), last = this.points.at(-1);
    const peak = Math.max(least, ...this.points.flatMap(p => keys.map(key => p[key])));
    const top = [1, 2, 4, 6, 10].map(n => n * 10 ** Math.floor(Math.log10(peak))).find(n => n >= peak) ?? peak;
    return el('div.card.chart', {}, el('h3', {}, title),
      el('p.legend', {}, ...keys.map((key, i) => el('span.series-' + i, {},
        el('strong', {id: 'chart-' + key}, last[key] === null ? '–' : format(last[key])), ' ' + series[key]))),
      el('div.y-axis', {'aria-hidden': 'true'}, ...[format(top), format(top / 2), '0'].map(text => el('span', {}, text))),
      this.svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': title + ', last 2 minutes'},
        this.svg('path', {class: 'grid', d: 'M0 0H100M0 50H100M0 100H100'}),
        ...keys.map((key, i) => this.svg('path', {class: 'series-' + i, d: this.path(key, top)}))),
      el('div.x-axis', {'aria-hidden': 'true'}, el('span', {}, '2 min ago'), el('span', {}, 'now')));
  },

  cards() {
    const count = n => n.toLocaleString('en', {notation: 'compact'}), time = s => duration(s).replace(/\.0+ /, ' ');
    return [this.card('SQL requests to this node', {rate: 'per second'}, count, 2),
      this.card('Latency', {median: 'median', p99: 'p99'}, time, 0.001),
      this.card('Replica lag, in log entries', {unapplied: 'behind', ...this.previous.peers.length && {replica: 'slowest replica'}}, count, 10)];
  },
};
