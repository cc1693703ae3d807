/* The addresses that a tenant's mail is not sent to. */
import { $, call, facts, h, mayOrOwns, moment, plural, replaceTable, show, state, table } from './base.js';
import { allPages } from './csv.js';
import { buttons, field, form } from './forms.js';
import { change, query, tag } from './objects.js';
import { whyUnknown } from './search.js';

const PAGE = 50;
const OPT_OUTS = ['unsubscribe', 'complaint'];
let asked = {};
const place = values => `#/suppressions?${query({ ...asked, cursor: null, ...values })}`;
const tenantOf = s => s.tenant || 'all tenants';
const endOf = s => (s.until_ms ? moment(s.until_ms) : 'never');
const send = body => change('POST', '/api/v2/suppressions', body);
const UNCONFIRMED = 'Not all shards have confirmed it yet.';

async function lift({ address, tenant, list, cause }, reason) {
  const { changed, left, everywhere } = await send({
    action: 'remove',
    exact: true,
    addresses: [{ address, tenant, list, cause }],
    reason,
  });
  const texts = [
    changed ? 'This entry is lifted.' : 'Nothing was changed: this entry was already gone.',
    left > 0 && `The address has ${plural(left, 'other suppression')}, so this mail is still stopped.`,
    !everywhere && UNCONFIRMED,
  ];
  show(address, h('p', { class: 'fact', id: 'result' }, texts.filter(Boolean).join(' ')));
}

export const askRemoval = s =>
  show(
    s.address,
    h('p', { class: 'fact' }, 'Lift this entry? Other entries of the address stay.'),
    facts([
      ['Tenant', tenantOf(s)],
      ['List', s.list || 'all mail'],
      ['Cause', s.cause],
      ['Since', moment(s.since_ms)],
      ['Ends', endOf(s)],
      ['Reason', s.reason],
    ]),
    OPT_OUTS.includes(s.cause) &&
      h('p', { class: 'trouble' }, 'The recipient has opted out. Lift this only if they have asked for it.'),
    form(
      value => lift(s, value('reason')),
      field('Reason (optional)', 'reason', null, { wide: true, maxlength: 200 }),
      buttons(['Lift', 'danger']),
    ),
  );

function liftButton(s) {
  if (!s.removable || !s.address.includes('@')) return h('p', { class: 'why' }, 'Protected');
  const label = `Lift the ${s.cause} entry of ${s.address} for ${tenantOf(s)}${s.list ? `, list ${s.list}` : ''}`;
  return h(
    'button',
    { type: 'button', 'data-dest': label, 'aria-label': label, onclick: () => askRemoval(s) },
    'Lift…',
  );
}

const row = s =>
  h(
    'tr',
    {},
    h(
      'td',
      { class: 'full' },
      s.address.includes('@') ? s.address : 'An erased address',
      h('p', { class: 'why' }, [s.list && `list ${s.list}`, s.reason].filter(Boolean).join('; ')),
    ),
    h('td', { 'data-head': 'Tenant' }, tenantOf(s)),
    h('td', { 'data-head': 'Cause' }, tag(s.cause)),
    h('td', { 'data-head': 'Since' }, moment(s.since_ms)),
    h('td', { 'data-head': 'Ends' }, endOf(s)),
    mayOrOwns('operator') && h('td', { class: 'full' }, liftButton(s)),
  );

async function add(value) {
  const { refused, everywhere } = await send({
    action: 'add',
    addresses: [value('address') ?? ''],
    tenant: value('tenant'),
    reason: value('reason'),
    new_name: value('new_name'),
  }).catch(e => {
    throw e.status === 400 && !/^tenant/.test(e.message) ? Object.assign(e, { field: 'address' }) : e;
  });
  if (refused.length) throw Object.assign(new Error(refused[0].error), { field: 'address' });
  if (!everywhere) return `The entry is stored. ${UNCONFIRMED}`;
  $('drawer').close();
}

export async function suppressions(params) {
  const hash = location.hash;
  asked = Object.fromEntries(params);
  const { tenant, q, cursor } = asked;
  const path = more =>
    `/api/v2/suppressions?${query({ tenant, [/.@.+\../.test(q) ? 'address' : 'contains']: q, ...more })}`;
  const page = await call(path({ cursor, limit: PAGE }));
  const misspelt = await whyUnknown({ tenant });
  if (hash !== location.hash) return;
  if (document.activeElement !== $('suppression-q')) $('suppression-q').value = q || '';
  const link = (text, to) => h('a', { href: place({ cursor: to }), 'data-dest': text }, text);
  const none =
    page.next || cursor
      ? 'No entry in this part of the list.'
      : q
        ? 'No suppressed address matches.'
        : 'No address is suppressed. Hard bounces, complaints and unsubscribes appear here.';
  replaceTable(
    $('suppression-list'),
    h(
      'div',
      {},
      tenant && h('div', { class: 'head' }, h('h2', {}, `Suppressions of ${tenant}`)),
      misspelt && h('p', { class: 'why origin' }, misspelt),
      !page.enabled && h('p', { class: 'why origin' }, 'Suppression is off: this list stops no mail.'),
      page.suppressions.length
        ? table(
            'cards',
            ['Address', 'Tenant', 'Cause', 'Since', 'Ends', ...(mayOrOwns('operator') ? ['Action'] : [])].map(head => [
              head,
            ]),
            page.suppressions.map(row),
            allPages(path({ limit: 1000 }), 'suppressions'),
          )
        : h('p', { class: 'empty' }, none),
      (page.next || cursor) &&
        h('p', { class: 'pager' }, cursor && link('First page', null), page.next && link('Next page', page.next)),
    ),
  );
}

$('suppression-search').addEventListener('submit', e => {
  e.preventDefault();
  location.hash = place({ q: $('suppression-q').value.trim() });
});
$('suppression-new').addEventListener('click', () =>
  show(
    'Suppress an address',
    form(
      add,
      field('Address', 'address', null, { wide: true, required: true, inputmode: 'email' }),
      !state.tenantOnly && field('Tenant', 'tenant', asked.tenant, { wide: true, placeholder: 'all tenants' }),
      field('Reason (optional)', 'reason', null, { wide: true, maxlength: 200 }),
      buttons(['Suppress', 'main']),
    ),
  ),
);
