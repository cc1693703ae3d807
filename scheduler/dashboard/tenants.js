/* Tenants: the list, one tenant with all that it has, a new one. */
import {
  $,
  call,
  facts,
  h,
  may,
  mayOrOwns,
  moment,
  number,
  plural,
  replaceTable,
  show,
  span,
  state,
  table,
} from './base.js';
import { allPages } from './csv.js';
import { buttons, choice, field, form, group } from './forms.js';
import {
  addCredential,
  addDomain,
  addWebhook,
  careful,
  change,
  CLASSES,
  credentialSecret,
  drawer,
  nameOf,
  originNote,
  pathOf,
  purposeOf,
  query,
  records,
  rights,
  showCredential,
  showDomain,
  showList,
  showTemplate,
  showWebhook,
  statusOf,
  tag,
  webhookSecret,
} from './objects.js';
import { backoffPanel, planState, sendingPanel, suspensions, usageOf, usagePanel } from './standing.js';
import { tenantButtons } from './suspensions.js';

const PAGE = 50;
const UNSET = 'default'; /* not "no limit": the entry "*" of the configuration may set one */
const place = values => `#/${state.customer ? 'account' : 'tenants'}?${query(values)}`;
const list = (kinds, values) => call(`/api/v2/${kinds}?${query({ limit: PAGE, ...values })}`);
const whole = (kinds, values) => allPages(`/api/v2/${kinds}?${query({ limit: 1000, ...values })}`, kinds);
const cell = (head, text) => h('td', { 'data-head': head }, text);
const action = (text, key, onclick, props) =>
  h('button', { type: 'button', class: 'end', 'data-dest': key, onclick, ...props }, text);
const LINK = { class: 'link' };
const fromFile = o => o.read_only && [' ', tag('read-only')];
const tenantLink = (name, key) => h('a', { href: place({ name }), 'data-dest': key }, name);

/* `key` is the parameter that has this list's cursor. */
function pager(params, key, next) {
  const link = (text, cursor) =>
    h('a', { href: place({ ...Object.fromEntries(params), [key]: cursor }), 'data-dest': `${key} ${text}` }, text);
  return (
    (next || params.get(key)) &&
    h('p', { class: 'pager' }, params.get(key) && link('First page', null), next && link('Next page', next))
  );
}

/* ---- limits ---- */

const limitFields = t => [
  field('Connections', 'connections', t.connections, { inputmode: 'numeric', placeholder: 'e.g. 20' }),
  field('Rate', 'rate', t.rate, { placeholder: 'e.g. 100/min' }),
  field('Quota', 'quota', t.quota, { placeholder: 'e.g. 50000/d' }),
  field('Quota reserve', 'quota_reserve', t.quota_reserve, { placeholder: 'e.g. 10%' }),
  group(
    'Plan',
    field('Intake rate', 'intake_rate', t.intake_rate, { placeholder: 'e.g. 100/min' }),
    field('Monthly quota', 'monthly_quota', t.monthly_quota, { inputmode: 'numeric', placeholder: '0: no limit' }),
    field('Queued messages', 'queue_messages', t.queue_messages, { inputmode: 'numeric', placeholder: 'e.g. 10000' }),
    field('Queue size', 'queue_size', t.queue_size, { placeholder: 'e.g. 1GiB' }),
  ),
  group('Message lifetime', ...CLASSES.map(c => field(c, `lifetimes.${c}`, t.lifetimes?.[c], { placeholder: UNSET }))),
  group('Pool', ...CLASSES.map(c => field(c, `pools.${c}`, t.pools?.[c], { placeholder: UNSET }))),
];

function limitBody(value) {
  const byClass = name => Object.fromEntries(CLASSES.map(c => [c, value(`${name}.${c}`)])),
    count = name => (/^\d+$/.test(value(name)) ? Number(value(name)) : value(name));
  return {
    connections: count('connections'),
    intake_rate: value('intake_rate'),
    monthly_quota: count('monthly_quota'),
    queue_messages: count('queue_messages'),
    queue_size: value('queue_size'),
    rate: value('rate'),
    quota: value('quota'),
    quota_reserve: value('quota_reserve'),
    lifetimes: byClass('lifetimes'),
    pools: byClass('pools'),
  };
}

async function queuedMail(tenant) {
  const { usage, incomplete } = await usageOf({ tenant });
  const messages = usage[0]?.limits?.queue_messages?.used;
  return `Queued mail: ${incomplete || messages === undefined ? 'amount unknown' : plural(messages, 'message')}`;
}

const editTenant = drawer('tenants', async t =>
  show(
    `Tenant ${t.name}`,
    originNote(t),
    form(
      async value => {
        await change('PATCH', pathOf('tenants', t.name), { ...limitBody(value), revision: t.revision });
        $('drawer').close();
      },
      limitFields(t),
      buttons(['Save', 'main']),
    ),
    may('admin') &&
      careful(
        'Delete the tenant',
        'Its domains with their keys, its credentials and its webhooks are deleted too. Its events, ' +
          'statistics and suppressions are removed in the background.',
        async value => {
          if (value('confirm') !== t.name)
            throw Object.assign(new Error('the name does not match'), { field: 'confirm' });
          await call(`${pathOf('tenants', t.name)}?cascade=true&mail=${value('mail')}`, null, 'DELETE');
          location.hash = '#/tenants';
        },
        choice(await queuedMail(t.name), 'mail', 'bounce', [
          ['delete', 'delete it'],
          ['bounce', 'bounce it'],
          ['deliver', 'deliver it first'],
        ]),
        field('Type its name to confirm', 'confirm', null, { wide: true }),
      ),
  ),
);

/* ---- a new tenant ---- */

function showNew(t) {
  show(
    `Tenant ${t.name}`,
    h('p', { class: 'fact' }, 'Copy the secrets now: they are shown only once.'),
    t.credentials.flatMap(c => [h('h3', {}, 'Credential'), credentialSecret(c)]),
    t.webhooks.flatMap(w => [h('h3', {}, 'Webhook'), webhookSecret(w)]),
    t.domains.flatMap(d => [h('h3', {}, `DNS records to publish for ${d.name}`), records(d)]),
    h('p', { class: 'pager' }, h('a', { href: place({ name: t.name }) }, 'Go to the tenant')),
  );
}

const newTenant = () =>
  show(
    'New tenant',
    form(
      async value => {
        const domain = value('domains[0]'),
          url = value('webhooks[0]');
        showNew(
          await change('POST', '/api/v2/tenants', {
            name: value('name'),
            ...limitBody(value),
            credentials: [{}],
            domains: domain ? [domain] : [],
            webhooks: url ? [{ url }] : [],
          }),
        );
      },
      field('Name', 'name', null, { wide: true, required: true }),
      field('Sending domain (optional)', 'domains[0]', null, { wide: true, placeholder: 'e.g. shop.example' }),
      field('URL of a webhook (optional)', 'webhooks[0]', null, {
        wide: true,
        inputmode: 'url',
        placeholder: 'e.g. https://app.example.com/events',
      }),
      h('details', { class: 'whole' }, h('summary', {}, 'Limits'), h('div', { class: 'more' }, limitFields({}))),
      buttons(['Create', 'main']),
    ),
  );

/* ---- the list ---- */

const removalRow = t =>
  h(
    'tr',
    {},
    h('td', { class: 'full' }, t.name, ' ', tag(t.state)),
    cell('Deleted', moment(t.removal.deleted_ms)),
    cell('Still queued', plural(t.removal.messages ?? 0, 'message')),
  );

const stateOf = (t, u) => (t.state === 'active' && planState(u)?.word) || t.state;
const quotaOf = (t, u) =>
  [t.monthly_quota && `${u ? `${number(u.accepted)} of ` : ''}${number(t.monthly_quota)} this month`, t.quota]
    .filter(Boolean)
    .join(', ');

/* By name. Both lists are in the order of names, so one round usually covers a page. */
async function usageByName(shown) {
  const names = shown
    .filter(t => t.monthly_quota || t.intake_rate || t.queue_messages || t.queue_size)
    .map(t => t.name);
  const found = new Map();
  for (const name of names) {
    if (found.has(name)) continue;
    const answers = await Promise.all([usageOf({ tenant: name }), usageOf({ cursor: name, limit: PAGE })]);
    if (!answers[0].month) break;
    for (const u of answers.flatMap(a => a.usage)) found.set(u.tenant, u);
  }
  return found;
}

async function tenantList(params) {
  const prefix = params.get('q'),
    cursor = params.get('cursor');
  const [page, found, deleted] = await Promise.all([
    list('tenants', { prefix, cursor }),
    prefix && !cursor && list('domains', { prefix: prefix.toLowerCase(), limit: 10 }),
    list('tenants', { state: 'deleted' }),
  ]);
  const usage = await usageByName(page.tenants);
  const unusual = word => word && word !== 'active' && [' ', tag(word)];
  const rows = page.tenants.map(t =>
    h(
      'tr',
      {},
      h(
        'td',
        { class: 'full' },
        tenantLink(t.name, `tenant ${t.name}`),
        fromFile(t),
        unusual(stateOf(t, usage.get(t.name))),
      ),
      cell('Rate', t.rate || '–'),
      cell('Quota', quotaOf(t, usage.get(t.name)) || '–'),
      cell('Connections', t.connections || '–'),
    ),
  );
  const domains = (found?.domains || []).map(d =>
    h(
      'tr',
      {},
      h(
        'td',
        { class: 'full' },
        action(d.name, `domain ${d.name}`, () => showDomain(d.name, d.tenant), LINK),
        fromFile(d),
      ),
      cell('Tenant', d.tenant ? tenantLink(d.tenant, `owner ${d.name}`) : '–'),
      cell('State', d.state ? tag(d.state) : '–'),
    ),
  );
  return [
    h(
      'div',
      { class: 'panel' },
      rows.length
        ? table('cards three', [['Tenant'], ['Rate'], ['Quota'], ['Connections']], rows, whole('tenants', { prefix }))
        : h(
            'p',
            { class: 'empty' },
            cursor
              ? 'There are no more tenants.'
              : prefix
                ? `No tenant's name begins with ${prefix}.`
                : 'There are no tenants yet.',
          ),
      pager(params, 'cursor', page.next),
    ),
    deleted.tenants.length > 0 &&
      h(
        'div',
        { class: 'panel' },
        table(
          'cards',
          [['Being removed'], ['Deleted'], ['Still queued']],
          deleted.tenants.map(removalRow),
          whole('tenants', { state: 'deleted' }),
        ),
      ),
    domains.length > 0 &&
      h(
        'div',
        { class: 'panel' },
        table(
          'cards',
          [[found.next ? 'Sending domain (the first ten)' : 'Sending domain'], ['Tenant'], ['State']],
          domains,
          whole('domains', { prefix: prefix.toLowerCase() }),
        ),
      ),
  ];
}

/* ---- one tenant ---- */

const byClass = values =>
  CLASSES.filter(c => values[c])
    .map(c => `${c} ${values[c]}`)
    .join(', ') || UNSET;

const limitPanel = (t, u, stopButtons) =>
  h(
    'div',
    { class: 'panel' },
    h(
      'div',
      { class: 'head' },
      h('h2', {}, state.customer || `Tenant ${t.name}`),
      t.state && tag(stateOf(t, u)),
      !state.customer && t.read_only && tag('read-only'),
      may('operator') && !t.read_only && action('Edit…', 'edit', () => editTenant(t.name)),
    ),
    suspensions(t),
    !state.customer && originNote(t),
    facts(
      [
        ['ID', t.id && h('code', {}, t.id)],
        ['Connections', t.connections || UNSET],
        ['Rate', t.rate || UNSET],
        ['Quota', quotaOf(t, u) || UNSET],
        ['Reserve', t.quota_reserve],
        ['Lifetimes', byClass(t.lifetimes)],
        ['Pools', byClass(t.pools)],
      ].filter(([, value]) => !state.customer || value !== UNSET),
    ),
    h('div', { class: 'actions' }, stopButtons),
    !state.customer &&
      h(
        'p',
        { class: 'pager' },
        h('a', { href: `#/campaigns?${query({ tenant: t.name })}`, 'data-dest': 'campaigns' }, 'Campaigns'),
        h('a', { href: `#/messages?${query({ tenant: t.name })}`, 'data-dest': 'messages' }, 'Messages'),
        h(
          'a',
          { href: `#/deliverability?${query({ tenant: t.name })}`, 'data-dest': 'deliverability' },
          'Deliverability',
        ),
        h('a', { href: `#/suppressions?${query({ tenant: t.name })}`, 'data-dest': 'suppressions' }, 'Suppressions'),
      ),
  );

function domainRow(d) {
  const found = finding => [...new Set(d.records.filter(r => r.finding === finding).map(purposeOf))].join(', ');
  const faults = ['wrong', 'missing']
    .filter(found)
    .map(finding => `${finding}: ${found(finding)}`)
    .join('; ');
  const otherwise = d.read_only ? '–' : d.records.every(r => r.finding === 'good') ? 'all good' : 'not all checked yet';
  return [
    cell('State', d.state ? tag(d.state) : '–'),
    h('td', { class: 'full', 'data-head': 'DNS records' }, faults || otherwise),
  ];
}

async function webhookRow(w) {
  const s = await statusOf(w),
    why = s && [s.lag_ms && `${span(s.lag_ms)} behind`, s.state === 'failing' && s.error].filter(Boolean).join(': ');
  return [
    h('td', { 'data-head': 'State' }, s ? tag(s.state) : '–', why && h('p', { class: 'why' }, why)),
    h('td', { class: 'full', 'data-head': 'URL' }, w.url),
  ];
}

const PARTS = [
  {
    kinds: 'domains',
    title: 'Sending domains',
    heads: ['Domain', 'State', 'DNS records'],
    row: domainRow,
    open: showDomain,
    add: addDomain,
    word: 'domain',
    none: 'None. Add a domain and publish its DNS records to send mail from it.',
  },
  {
    kinds: 'credentials',
    title: 'Credentials',
    heads: ['Label', 'Permissions', 'ID'],
    row: c => [cell('Rights', rights(c)), cell('ID', h('code', {}, c.id))],
    open: showCredential,
    add: addCredential,
    role: 'admin',
    word: 'credential',
    none: 'None. A credential is an HTTP token and an SMTP password.',
  },
  {
    kinds: 'webhooks',
    title: 'Webhooks',
    heads: ['Label', 'State', 'URL'],
    row: webhookRow,
    open: showWebhook,
    add: addWebhook,
    word: 'webhook',
    none: 'None. A webhook gets the events of this tenant.',
  },
  {
    kinds: 'templates',
    title: 'Templates',
    heads: ['Label', 'Changed', 'Subject'],
    row: t => [cell('Changed', moment(t.changed_ms)), cell('Subject', t.subject || '–')],
    open: showTemplate,
    word: 'template',
  },
  {
    kinds: 'lists',
    title: 'Lists',
    heads: ['Label', 'Title', 'Public'],
    row: l => [cell('Title', l.title || '–'), cell('Public', l.public ? 'yes' : 'no')],
    open: showList,
    word: 'list',
  },
];

async function partPanel({ kinds, title, heads, row, open, add, role = 'operator', word, none }, tenant, params) {
  const page = await list(kinds, { tenant, cursor: params.get(kinds) });
  if (!add && !page[kinds].length) return null;
  const rows = await Promise.all(
    page[kinds].map(async o =>
      h(
        'tr',
        {},
        h(
          'td',
          { class: 'full' },
          action(o.label || nameOf(o), `${word} ${nameOf(o)}`, () => open(nameOf(o), o.tenant), LINK),
          fromFile(o),
        ),
        await row(o),
      ),
    ),
  );
  return h(
    'div',
    { class: 'panel', id: `tenant-${kinds}` },
    h(
      'div',
      { class: 'head' },
      h('h2', {}, title),
      add && mayOrOwns(role) && action('Add…', `add ${word}`, () => add(tenant), { 'aria-label': `Add a ${word}` }),
    ),
    rows.length
      ? table(
          'cards parts',
          heads.map(head => [head]),
          rows,
          whole(kinds, { tenant }),
        )
      : h('p', { class: 'empty' }, none),
    pager(params, kinds, page.next),
  );
}

async function oneTenant(name, params) {
  const back =
    !state.customer && h('p', { class: 'back' }, h('a', { href: '#/tenants', 'data-dest': 'back' }, 'All tenants'));
  /* Not by its path: a name in the configuration may have a slash. A stored tenant is listed after one of the
   * configuration. */
  const t = (await list('tenants', { tenant: name })).tenants.at(-1);
  if (!t) return [back, h('div', { class: 'panel' }, h('p', { class: 'empty' }, `There is no tenant ${name}.`))];
  const [stopButtons, now, last, ...panels] = await Promise.all([
    tenantButtons(name),
    usageOf({ tenant: name }),
    usageOf({ tenant: name, month: 'last' }),
    backoffPanel(name),
    ...PARTS.map(part => partPanel(part, name, params)),
  ]);
  return [back, limitPanel(t, now.usage[0], stopButtons), usagePanel(now, last), sendingPanel(now, name), ...panels];
}

export async function account(params) {
  const view = h('div', {}, await oneTenant(state.customer, params));
  if (!view.isEqualNode($('account-view').firstElementChild)) replaceTable($('account-view'), view);
}

let drawn = null;

export async function tenants(params) {
  const hash = location.hash,
    name = params.get('name'),
    box = $('tenant-view');
  const view = h('div', {}, await (name ? oneTenant(name, params) : tenantList(params)));
  if (hash !== location.hash) return;
  $('tenant-tools').hidden = !!name;
  if (hash !== drawn && document.activeElement !== $('tenant-q')) $('tenant-q').value = params.get('q') || '';
  if (!view.isEqualNode(box.firstElementChild)) replaceTable(box, view); /* an equal one would only end a selection */
  if (hash !== drawn && drawn !== null && document.activeElement === document.body)
    $('main').focus({ preventScroll: true });
  if (name && params.size === 1 && hash !== drawn) scrollTo(0, 0);
  drawn = hash;
}

$('tenant-search').addEventListener('submit', e => {
  e.preventDefault();
  location.hash = place({ q: $('tenant-q').value.trim() });
});
$('tenant-new').addEventListener('click', newTenant);
