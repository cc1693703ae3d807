/* The addresses that a tenant's mail is not sent to. */
import { $, call, h, moment, replaceTable, table } from './base.js';
import { allPages } from './csv.js';
import { buttons, field, form } from './forms.js';
import { change, query, show, tag } from './objects.js';

const PAGE = 50;
let asked = {};
const place = values => `#/suppressions?${query({ ...asked, cursor: null, ...values })}`;

async function send(action, address, more) {
  await change('POST', '/api/v2/suppressions', {
    action,
    addresses: [address],
    ...Object.fromEntries(query(more)),
  }).catch(e => {
    throw e.status === 400 ? Object.assign(e, { field: 'address' }) : e;
  });
  $('drawer').close();
}

export const askRemoval = s =>
  show(
    s.address,
    form(
      () => send('remove', s.address, { tenant: s.tenant, list: s.list, cause: s.cause }),
      h(
        'p',
        { class: 'whole' },
        'Mail will be sent to this address again, unless it has another entry. ' +
          'Remove the entry only if its owner wants that.',
      ),
      buttons(['Remove', 'danger']),
    ),
  );

function row(s) {
  const erased = !s.address.includes('@');
  return h(
    'tr',
    {},
    h(
      'td',
      { class: 'full' },
      erased ? 'An erased address' : s.address,
      h(
        'p',
        { class: 'why' },
        [!s.tenant && 'all tenants', s.list && `list ${s.list}`, s.reason].filter(Boolean).join('; '),
      ),
    ),
    h('td', { 'data-head': 'Cause' }, tag(s.cause)),
    h('td', { 'data-head': 'Since' }, moment(s.since_ms)),
    h(
      'td',
      { class: 'full' },
      s.removable && !erased
        ? h(
            'button',
            {
              type: 'button',
              'data-dest': `remove ${s.address}`,
              'aria-label': `Remove ${s.address}`,
              onclick: () => askRemoval(s),
            },
            'Remove…',
          )
        : h('p', { class: 'why' }, 'Protected'),
    ),
  );
}

export async function suppressions(params) {
  const hash = location.hash;
  asked = Object.fromEntries(params);
  const { tenant, q, cursor } = asked;
  const path = more =>
    `/api/v2/suppressions?${query({ tenant, [/.@.+\../.test(q) ? 'address' : 'contains']: q, ...more })}`;
  const page = await call(path({ cursor, limit: PAGE }));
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
      !page.enabled && h('p', { class: 'why origin' }, 'Suppression is off: this list stops no mail.'),
      page.suppressions.length
        ? table(
            'cards',
            [['Address'], ['Cause'], ['Since'], ['Action']],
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
      value => send('add', value('address'), { tenant: asked.tenant, reason: value('reason') }),
      field('Address', 'address', null, { wide: true, required: true, inputmode: 'email' }),
      field('Reason (optional)', 'reason', null, { wide: true, maxlength: 200 }),
      buttons(['Suppress', 'main']),
    ),
  ),
);
