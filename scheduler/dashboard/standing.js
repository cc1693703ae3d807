/* How a tenant stands: its suspensions, its usage, and the back-offs that delay its mail. */
import { bytes, call, h, mini, number, plural, Refused, span, table } from './base.js';

const PERIODS = { 1000: 'second', 60000: 'minute', 3600000: 'hour', 86400000: 'day' };
const per = ms => `per ${PERIODS[ms] || span(ms)}`;
const LIMITS = {
  monthly_quota: () => 'Recipients this month',
  quota: l => `Messages sent ${per(l.per_ms)}`,
  intake_rate: l => `Recipients accepted ${per(l.per_ms)}`,
  queue_messages: () => 'Messages in the queue',
  queue_size: () => 'Size of the queue',
};
const date = ms => new Date(ms).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' });

export const suspensions = t =>
  (t.suspensions || []).map(s =>
    h(
      'p',
      { class: 'trouble' },
      h('b', {}, `${s.rate ? `Slowed to ${s.rate}` : 'Suspended'} by the ${s.origin === 'guard' ? 'reputation guard' : 'operator'}`),
      ` since ${date(s.since_ms)}${s.until_ms ? `, until ${date(s.until_ms)}` : ''}. Mail waits in the queue${s.except ? `, except ${s.except} mail` : ''}.`,
      s.reason ? ` Reason: ${s.reason}` : null,
    ),
  );

/* A refused query costs its own panel only. */
async function panel(id, title, path, draw) {
  const content = await call(path).then(draw, e => {
    if (!(e instanceof Refused)) throw e;
    return h('p', { class: 'empty' }, e.message);
  });
  return content && h('div', { class: 'panel', id }, h('div', { class: 'head' }, h('h2', {}, title)), content);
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
    h('dd', {}, h('b', {}, format(l.used)), l.limit ? [` of ${format(l.limit)}`, mini(parts, l.limit, `${number((100 * l.used) / l.limit)} % used`)] : ', no limit'),
  );
}

export const usagePanel = tenant =>
  panel('tenant-usage', 'Usage', `/api/v2/usage?${new URLSearchParams({ tenant })}`, answer => {
    const u = answer.usage.find(row => !row.deleted);
    if (!u) return null;
    const limits = Object.entries(u.limits || {}).filter(([name, l]) => LIMITS[name] && (l?.limit || name.startsWith('queue')));
    return [
      h('dl', { class: 'meters' }, limits.map(meter)),
      h('p', {}, `In ${answer.month} (${answer.time_zone}): ${plural(u.accepted, 'recipient')} accepted, ${number(u.delivered)} delivered, ${number(u.bounced)} bounced.`),
      answer.incomplete && h('p', { class: 'why' }, answer.incomplete),
    ];
  });

const backoffRow = b =>
  h(
    'tr',
    {},
    h('td', { class: 'full' }, b.destination, h('p', { class: 'why' }, b.reason)),
    h('td', { 'data-head': 'Applies to' }, b.campaign ? `campaign ${b.campaign}` : b.domain ? `mail from ${b.domain}` : b.source ? `mail from the source ${b.source}` : 'all mail'),
    h('td', { 'data-head': 'Until' }, date(b.to * 1000)),
  );

export const backoffPanel = tenant =>
  panel('tenant-backoffs', 'Back-offs', `/api/v2/stats/backoffs?${new URLSearchParams({ tenant, current: true })}`, ({ backoffs }) =>
    backoffs.length
      ? table('cards parts', [['Destination'], ['Applies to'], ['Until']], backoffs.sort((a, b) => a.from - b.from).map(backoffRow))
      : h('p', { class: 'empty' }, 'None. A back-off begins when a receiver asks to wait or slow down.'),
  );
