/* How a tenant stands: its suspensions, its usage, and the back-offs that delay its mail. */
import { bytes, call, facts, h, mini, moment, number, plural, Refused, span, table } from './base.js';

const PERIODS = { 1000: 'second', 60000: 'minute', 3600000: 'hour', 86400000: 'day' };
const per = ms => `per ${PERIODS[ms] || span(ms)}`;
const LIMITS = {
  monthly_quota: () => 'Recipients this month',
  quota: l => `Messages sent ${per(l.per_ms)}`,
  intake_rate: l => `Recipients accepted ${per(l.per_ms)}`,
  queue_messages: () => 'Messages in the queue',
  queue_size: () => 'Size of the queue',
};

export const suspensions = t =>
  (t.suspensions || []).map(s =>
    h(
      'p',
      { class: 'trouble' },
      h(
        'b',
        {},
        `${s.rate ? `Slowed to ${s.rate}` : 'Suspended'} ` +
          `by the ${s.origin === 'guard' ? 'reputation guard' : 'operator'}`,
      ),
      ` since ${moment(s.since_ms)}${s.until_ms ? `, until ${moment(s.until_ms)}` : ''}. ` +
        `Mail waits in the queue${s.except ? `, except ${s.except} mail` : ''}.`,
      s.reason ? ` Reason: ${s.reason}` : null,
    ),
  );

const frame = (id, title, content) =>
  h('div', { class: 'panel', id }, h('div', { class: 'head' }, h('h2', {}, title)), content);

/* A refused query costs its own panel only. */
async function panel(id, title, path, draw) {
  const content = await call(path).then(draw, e => {
    if (!(e instanceof Refused)) throw e;
    return h('p', { class: 'empty' }, e.message);
  });
  return content && frame(id, title, content);
}

function meter([name, l]) {
  const format = name === 'queue_size' ? bytes : number;
  const parts = [
    [l.used >= l.limit ? 'full' : 'used', Math.min(l.used, l.limit)],
    ['rest', l.limit - l.used],
  ];
  return h(
    'div',
    {},
    h('dt', {}, LIMITS[name](l)),
    h(
      'dd',
      {},
      h('b', {}, format(l.used)),
      l.limit
        ? [` of ${format(l.limit)}`, mini(parts, l.limit, `${number((100 * l.used) / l.limit)} % used`)]
        : ', no limit',
    ),
  );
}

const PLAN = ['monthly_quota', 'intake_rate', 'queue_messages', 'queue_size'];
const NEAR = 0.8;

/* The worst that a limit of the plan does to new mail, if anything. u: a row of the usage. */
export function planState(u) {
  const states = [
    ['blocked', 'New mail is refused', limit => limit],
    [
      'transactional_only',
      'Only transactional mail is accepted',
      limit => Math.max(1, limit - Math.ceil((limit * (u.reserve_percent || 0)) / 100)),
    ],
    ['near_a_limit', 'A limit is near', limit => limit * NEAR],
  ];
  for (const [word, text, from] of states) {
    const name = PLAN.find(n => u?.limits?.[n]?.limit && u.limits[n].used >= from(u.limits[n].limit));
    if (name) return { word, text: `${text}: see “${LIMITS[name](u.limits[name])}”.` };
  }
  return null;
}

/* Never fails: a page is of use without it. */
export const usageOf = values =>
  call(`/api/v2/usage?${new URLSearchParams(values)}`).then(
    answer => ({ ...answer, usage: answer.usage.filter(row => !row.deleted) }),
    e => ({ usage: [], incomplete: e.message }),
  );

const totals = ({ month, time_zone, usage: [u] }) =>
  u &&
  h(
    'p',
    {},
    `In ${month} (${time_zone}): ${plural(u.accepted, 'recipient')} accepted, ${number(u.delivered)} delivered, ` +
      `${number(u.bounced)} bounced.`,
  );

export function usagePanel(now, last) {
  const u = now.usage[0],
    trouble = planState(u);
  const limits = Object.entries(u?.limits || {}).filter(
    ([name, l]) => LIMITS[name] && (l?.limit || name.startsWith('queue')),
  );
  return frame('tenant-usage', 'Usage', [
    trouble && h('p', { class: 'trouble' }, trouble.text),
    h('dl', { class: 'meters' }, limits.map(meter)),
    totals(now),
    totals(last) || (u && h('p', {}, 'Last month: no mail.')),
    u?.reserve_percent &&
      h(
        'p',
        { class: 'why' },
        `The last ${u.reserve_percent} % of each limit on new mail is kept for transactional mail.`,
      ),
    now.incomplete && h('p', { class: 'why' }, now.incomplete),
  ]);
}

export const sendingPanel = ({ smtp, api }, tenant) =>
  (smtp || api) &&
  frame(
    'tenant-sending',
    'How to send',
    facts([
      ['SMTP host', smtp],
      ['SMTP user', smtp && tenant],
      ['HTTP API', api],
      ['Password or token', 'the secret of a credential'],
    ]),
  );

const backoffRow = b =>
  h(
    'tr',
    {},
    h('td', { class: 'full' }, b.destination, h('p', { class: 'why' }, b.reason)),
    h(
      'td',
      { 'data-head': 'Applies to' },
      b.campaign
        ? `campaign ${b.campaign}`
        : b.domain
          ? `mail from ${b.domain}`
          : b.source
            ? `mail from the source ${b.source}`
            : 'all mail',
    ),
    h('td', { 'data-head': 'Until' }, moment(b.to * 1000)),
  );

export const backoffPanel = tenant =>
  panel(
    'tenant-backoffs',
    'Back-offs',
    `/api/v2/stats/backoffs?${new URLSearchParams({ tenant, current: true })}`,
    ({ backoffs }) =>
      backoffs.length
        ? table(
            'cards parts',
            [['Destination'], ['Applies to'], ['Until']],
            backoffs.sort((a, b) => a.from - b.from).map(backoffRow),
          )
        : h('p', { class: 'empty' }, 'None. A back-off begins when a receiver asks to wait or slow down.'),
  );
