/* A view is what the URL says: which mail, which time, which rate. It makes the queries and the links. Times are in
 * seconds. */
import { call, h, state } from '../base.js';

export const HOUR = 3600,
  DAY = 86400,
  OTHER = '(other)';
export const DIMENSIONS = {
  tenant: 'Tenant',
  campaign: 'Campaign',
  domain: 'Sending domain',
  class: 'Class',
  source: 'Source',
  provider: 'Provider',
};
/* The combinations that the statistics store, each with the provider. */
const STORED = [
  ['source', 'class'],
  ['tenant', 'class'],
  ['tenant', 'source'],
  ['tenant', 'campaign'],
  ['tenant', 'domain'],
];
export const RANGES = {
  '1h': ['Hour', HOUR],
  '24h': ['Day', DAY],
  '7d': ['Week', 7 * DAY],
  '30d': ['Month', 30 * DAY],
  '13m': ['13 months', 395 * DAY],
};

export const now = () => Math.floor(Date.now() / 1000);
export const query = values =>
  new URLSearchParams(Object.entries(values).filter(([, v]) => v !== null && v !== undefined));

const PROVIDERS = new Map([
  ['google', 'Gmail'],
  ['outlook', 'Outlook'],
  ['microsoft365', 'Microsoft 365'],
  ['yahoo', 'Yahoo'],
  ['apple', 'Apple'],
  ['orange', 'Orange'],
  ['', 'Elsewhere'],
]);
const NO_FEEDBACK_LOOP = ['google', 'apple'];
export const nameOf = (dimension, name) => (dimension === 'provider' && PROVIDERS.get(name)) || name || '(none)';
export const providerCalled = text =>
  [...PROVIDERS].find(([, title]) => title.toLowerCase() === text.toLowerCase())?.[0] ?? text;

const inUtc = options => {
  const format = new Intl.DateTimeFormat('en-GB', { timeZone: 'UTC', ...options });
  return s => format.format(s * 1000);
};
export const date = inUtc({ day: 'numeric', month: 'short' }),
  time = inUtc({ hour: '2-digit', minute: '2-digit' });
export const month = inUtc({ month: 'short', year: 'numeric' }),
  fullDate = inUtc({ day: 'numeric', month: 'short', year: 'numeric' });
export const when = (s, step = 0) =>
  step >= DAY ? fullDate(s) : `${now() - s > 300 * DAY ? fullDate(s) : date(s)}, ${time(s)} UTC`;

export class View {
  constructor(params) {
    this.params = Object.fromEntries(params);
    this.scope = Object.fromEntries(
      Object.keys(DIMENSIONS)
        .filter(d => params.has(d))
        .map(d => [d, params.get(d)]),
    );
    const [from, to] = ['from', 'to'].map(name =>
      /^\d{1,10}$/.test(params.get(name)) ? Number(params.get(name)) : NaN,
    );
    this.range = from < to ? null : this.choice('range', Object.keys(RANGES), '7d');
    this.period = this.range ? { since_s: RANGES[this.range][1] } : { from, to };
    const length = this.period.since_s ?? to - from,
      age = this.period.since_s ?? now() - from;
    this.step = length <= 3 * HOUR && age <= DAY ? 'minute' : length <= 8 * DAY && age <= 30 * DAY ? 'hour' : 'day';
  }

  choice(name, allowed, otherwise = allowed[0]) {
    return allowed.includes(this.params[name]) ? this.params[name] : otherwise;
  }

  has(dimension) {
    return dimension in this.scope || (dimension === 'tenant' && state.tenantOnly);
  }

  splitsBy(dimension) {
    const needed = Object.keys(DIMENSIONS).filter(d => d !== 'provider' && (d === dimension || this.has(d)));
    return !this.has(dimension) && STORED.some(stored => needed.every(d => stored.includes(d)));
  }

  path(route, more) {
    return `/api/v2/${route}?${query({ ...this.scope, ...this.period, ...more })}`;
  }

  async ask(route, more) {
    const answer = await call(this.path(route, more));
    for (const { key, total } of route === 'stats' ? [answer, ...answer.rows] : []) {
      if (NO_FEEDBACK_LOOP.includes(key?.provider ?? this.scope.provider)) total.noFeedbackLoop = true;
    }
    return answer;
  }

  url(changes) {
    const params = { ...this.params, events: null, pattern: null, failure: null, during: null, ...changes };
    return `#/deliverability?${query(params)}`;
  }

  /* What is summed as "(other)" has no page, and no filter finds its messages. */
  link(changes, content, props) {
    if (!changes || Object.values(changes).includes(OTHER)) return h('span', { class: props?.class }, content);
    return h('a', { href: this.url(changes), 'data-dest': String(query(changes)), ...props }, content);
  }

  /* options: [value, text] */
  switcher(label, name, options, chosen, more) {
    return h(
      'nav',
      { class: 'switch', 'aria-label': label },
      options.map(([value, text]) =>
        this.link({ ...more, [name]: value }, text, { 'aria-current': value === chosen && 'true' }),
      ),
    );
  }
}
