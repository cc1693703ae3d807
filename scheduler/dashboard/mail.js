/* All mail to one address in one list, and the suppressions that stop more. */
import { call, gap, h, mayOrOwns, moment, table } from './base.js';
import { allPages } from './csv.js';
import { query, tag } from './objects.js';
import { askRemoval } from './suppressions.js';

const PAGE = 50;
const OWN_FILTERS = ['outcome', 'first', 'last'];
const MAIL_FILTERS = ['recipient', 'domain', 'tenant', 'outcome'];
const second = (day, time) => day && String(Math.round(new Date(`${day}T${time}Z`) / 1000));

const suppression = s =>
  h(
    'p',
    { class: 'trouble' },
    h('b', {}, `Suppressed: ${s.cause}`),
    `, from the ${s.origin}, since ${moment(s.since_ms)}${s.until_ms ? `, until ${moment(s.until_ms)}` : ''}, ` +
      `for ${s.tenant || 'all tenants'}${s.list ? `, list ${s.list}` : ''}. ${s.reason} `,
    s.removable && mayOrOwns('operator')
      ? h('button', { type: 'button', 'data-dest': `lift ${s.cause}`, onclick: () => askRemoval(s) }, 'Lift…')
      : 'Only an operator can lift it.',
  );

const row = (m, idCell) =>
  h(
    'tr',
    {},
    h('td', { 'data-head': 'Time' }, moment(m.at_ms)),
    h('td', { 'data-head': 'Tenant' }, m.tenant || '–'),
    h('td', { class: 'full' }, m.subject, h('p', { class: 'why' }, `${m.sender || '<>'} → ${m.recipient}`)),
    h('td', { class: 'full' }, tag(m.outcome), h('p', { class: 'why' }, m.detail)),
    m.id ? idCell(m.id, m.recipient) : h('td', { class: 'full' }, 'not accepted'),
  );

function whyNotSearchable(asked, days) {
  const wrong = days.find(day => day && new Date(day).toJSON()?.slice(0, 10) !== day);
  if (wrong) return `${wrong} is not a date.`;
  if (days.every(Boolean) && days[0] > days[1]) return 'The first day is after the last day.';
  const others = Object.keys(asked).filter(name => asked[name] && !MAIL_FILTERS.includes(name));
  const lead = 'A search by outcome or day';
  if (!asked.recipient && !asked.domain) return `${lead} needs a recipient or a recipient domain.`;
  return others.length ? `${lead} cannot also use: ${others.join(', ').replace('_id', '-ID')}.` : '';
}

/* The last page, with the rows of all so far. null: this is a search of the queue. */
export async function findMail(params, before) {
  const { first, last, ...asked } = Object.fromEntries(params);
  const filtered = OWN_FILTERS.some(name => params.get(name));
  if (
    !filtered &&
    (!/.@./.test(asked.recipient) || Object.keys(asked).some(name => !['recipient', 'tenant'].includes(name)))
  )
    return null;
  const failed = whyNotSearchable(asked, [first, last]);
  if (failed) return { mail: [], failed };
  const period = { from: second(first, '00:00'), to: second(last, '23:59:59.999') };
  const path = `/api/v2/mail?${query({ ...asked, ...period, cursor: before?.next, limit: PAGE })}`;
  const page = await call(path).catch(e => ({ mail: [], failed: e.message }));
  const whole = allPages(`/api/v2/mail?${query({ ...asked, ...period, limit: 1000 })}`, 'mail');
  return filtered || before || page.refusals ? { ...page, whole, mail: [...(before?.mail || []), ...page.mail] } : null;
}

export function mailList(page, idCell) {
  if (!page.on) return h('p', { class: 'empty' }, page.failed || 'This search needs the event log (events.enabled).');
  const rows = page.mail.map(m => row(m, idCell));
  return h(
    'div',
    { id: 'mail' },
    page.suppressions.map(suppression),
    rows.length
      ? table('cards', [['Time'], ['Tenant'], ['Subject'], ['Outcome'], ['Message']], rows, page.whole)
      : h('p', { class: 'empty' }, gap(page) ? `Unknown. ${gap(page)}.` : 'No mail matches.'),
  );
}
