/* A tenant's sending domains, credentials, webhooks and templates in the drawer. */
import { tick } from './app.js';
import { $, ago, call, facts, h, may, mayOrOwns, moment, number, show, span, state } from './base.js';
import { buttons, check, choice, copyable, field, form, group } from './forms.js';

export const CLASSES = ['transactional', 'normal', 'bulk'];
const TONES = {
  active: 'ok',
  suspended: 'bad',
  verified: 'ok',
  good: 'ok',
  ok: 'ok',
  pending: 'late',
  behind: 'late',
  paused: 'late',
  broken: 'bad',
  failing: 'bad',
  wrong: 'bad',
  missing: 'late',
  no_event_log: 'bad',
  delivered: 'ok',
  queued: 'late',
  deferred: 'late',
  held: 'in',
  scheduled: 'in',
  sending: 'ok',
  unknown: 'late',
  cancelled: 'bad',
  failed: 'bad',
  transactional_only: 'late',
  near_a_limit: 'late',
  blocked: 'bad',
  refused: 'bad',
  suppressed: 'bad',
  bounced: 'bad',
  expired: 'bad',
  complained: 'bad',
};
const PURPOSES = { dkim: 'DKIM key', return_path: 'Return path', spf: 'SPF', dmarc: 'DMARC' };
const DOMAIN_STATES = {
  pending: 'Mail can be sent from this domain once the required records are published.',
  verified: 'Mail can be sent from this domain.',
  broken: 'A required record is missing or has changed: publish it again.',
};

export const query = values => new URLSearchParams(Object.entries(values).filter(([, v]) => v));
export const purposeOf = r => PURPOSES[r.purpose] || r.purpose;
export const tag = word => h('span', { class: `tag ${TONES[word] || ''}` }, word.replaceAll('_', ' '));
export const pathOf = (kinds, name) => `/api/v2/${kinds}/${name.split('/').map(encodeURIComponent).join('/')}`;
/* Several tenants may claim one domain. */
const whose = (kinds, tenant) => (kinds === 'domains' && tenant ? `?${query({ tenant })}` : '');
export const nameOf = o => o.id ?? o.name;
export const origin = o =>
  o.read_only
    ? `Read-only: it is defined in ${o.defined_in || 'the configuration'}.`
    : o.shadowed_by
      ? `Overridden by the configuration: ${o.shadowed_by}.`
      : o.applied_by
        ? `The next "postrider apply" of the set ${o.applied_by} undoes changes that are made here.`
        : '';
export const originNote = o => origin(o) && h('p', { class: 'why origin' }, origin(o));

const isInUse = credential => sessionStorage.getItem('token')?.startsWith(`pr_${credential.id}_`);

export async function change(method, path, body) {
  const answer = await call(path, body, method);
  if (answer?.secret && isInUse(answer)) sessionStorage.setItem('token', answer.secret);
  tick();
  return answer;
}

/* Asks for the object again, so that an edit begins from its present revision. */
export const drawer = (kinds, draw) => (name, tenant) =>
  call(pathOf(kinds, name) + whose(kinds, tenant))
    .then(draw)
    .catch(e => show(name, h('p', {}, e.message)));

/* For what cannot be undone. */
export const careful = (title, warning, work, ...fields) =>
  h(
    'details',
    { class: 'limits' },
    h('summary', {}, title),
    form(work, h('p', { class: 'whole' }, warning), fields, buttons([title, 'danger'])),
  );

const deletion = (kinds, o, title, warning) =>
  mayOrOwns('operator') &&
  careful(title, warning, async () => {
    await change('DELETE', pathOf(kinds, nameOf(o)) + whose(kinds, o.tenant));
    $('drawer').close();
  });

export const ONCE = 'Copy it now: it is shown only once.';
export const credentialSecret = c =>
  facts([
    ['Secret', copyable(c.secret, "the credential's secret")],
    ['Use', `As an HTTP token, or as the SMTP password of the login ${c.id}`],
  ]);
export const webhookSecret = w =>
  facts([
    ['URL', w.url],
    ['Secret', copyable(w.secret, "the webhook's secret")],
    ['Use', 'The receiver checks signatures with it'],
  ]);
const showSecret = (title, secret) => show(title, h('p', { class: 'fact' }, ONCE), secret);

/* ---- sending domains ---- */

export const records = d =>
  h(
    'ul',
    { class: 'records' },
    d.records.map(r =>
      h(
        'li',
        {},
        h('p', {}, h('b', {}, purposeOf(r)), ` ${r.type}, ${r.required ? 'required' : 'recommended'} `, tag(r.finding)),
        r.problem && h('p', { class: 'why' }, r.problem),
        facts([
          ['Name', copyable(r.name, `the name of the ${r.purpose} record`)],
          ['Value', copyable(r.value, `the value of the ${r.purpose} record`)],
        ]),
      ),
    ),
  );

const moving = d =>
  careful(
    'Move to another tenant',
    'Its keys and DNS records stay, and queued mail is still signed.',
    async value =>
      drawDomain(
        await change('PATCH', pathOf('domains', d.name), { tenant: value('tenant'), move: true, revision: d.revision }),
      ),
    field('Tenant', 'tenant', null, { wide: true, required: true }),
  );

function drawDomain(d, news) {
  const act = form(
    async (value, action) => {
      const after = await change('POST', `${pathOf('domains', d.name)}/${action}${whose('domains', d.tenant)}`, {});
      drawDomain(
        after,
        action === 'verify' ? `Checked at ${moment(Date.now())}.` : 'The next key signs once its record is published.',
      );
    },
    buttons(['Verify now', 'main', 'verify'], ['Rotate the key', '', 'rotate']),
  );
  act.querySelector('.said').textContent = news || '';
  show(
    d.name,
    d.state && h('p', { class: 'fact' }, DOMAIN_STATES[d.state]),
    originNote(d),
    facts([
      ['State', d.state && tag(d.state)],
      ['Unicode', d.unicode_name],
      ['Tenant', d.tenant],
      d.claim && ['Claim', 'Another tenant added this domain first. It goes to whoever proves it.'],
      ['Return path', d.return_path],
      ...d.keys.map(k => [`Key ${k.selector}`, k.since_ms ? `${k.state} since ${moment(k.since_ms)}` : k.state]),
    ]),
    ...(d.read_only
      ? []
      : [
          mayOrOwns('operator') && act,
          h('h3', {}, 'DNS records'),
          records(d),
          may('operator') && !d.claim && moving(d),
          deletion(
            'domains',
            d,
            'Delete the domain',
            'Its keys are lost, and mail from this domain is no longer sent, even if it is queued.',
          ),
        ]),
  );
  if (news) act.querySelector('button').focus();
}
export const showDomain = drawer('domains', drawDomain);

export const addDomain = tenant =>
  show(
    'New sending domain',
    form(
      async value => drawDomain(await change('POST', '/api/v2/domains', { tenant, name: value('name') })),
      field('Domain', 'name', null, { wide: true, required: true, placeholder: 'e.g. shop.example' }),
      buttons(['Add', 'main']),
    ),
  );

/* ---- credentials ---- */

const RIGHTS = {
  classes: ['Allowed classes', CLASSES],
  may_set: ['A message may set its', ['class', 'campaign']],
  protections: ['Protections', ['unsubscribe_link', 'all_lists', 'bounces', 'suppressions']],
};
const rightFields = c =>
  Object.entries(RIGHTS).map(([name, [title, words]]) =>
    group(title, ...words.map(w => check(w.replace('_', ' '), `${name}.${w}`, c[name].includes(w)))),
  );
/* Only those that differ: the others follow a new class by themselves. */
const rightBody = (c, value) =>
  Object.fromEntries(
    Object.entries(RIGHTS)
      .map(([name, [, words]]) => [name, words.filter(w => value(`${name}.${w}`))])
      .filter(([name, now]) => String([...now].sort()) !== String([...c[name]].sort())),
  );

const credentialFields = c => [
  choice('Mail class', 'class', c.class || '', [
    ['', state.tenantOnly ? 'like your credential' : 'set by the sender'],
    ...CLASSES.map(k => [k, k]),
  ]),
  check('May send mail', 'may_send', c.may_send),
  check('May use the admin API for its tenant', 'may_manage', c.may_manage),
];
const credentialBody = value => ({
  class: value('class') ?? (state.tenantOnly ? undefined : null),
  may_send: value('may_send'),
  may_manage: value('may_manage'),
});
export const rights = c =>
  [c.may_send && `sends${c.class ? ` ${c.class} mail` : ''}`, c.may_manage && 'manages'].filter(Boolean).join(', ') ||
  'none';

export const showCredential = drawer('credentials', c => {
  const patch = body => change('PATCH', pathOf('credentials', c.id), { ...body, revision: c.revision }),
    title = `Credential ${c.label || c.id}`;
  show(
    title,
    originNote(c),
    facts([
      ['ID', c.id],
      ['Tenant', c.tenant],
      ['Permissions', rights(c)],
      state.tenantOnly && ['Classes', c.classes.join(', ')],
      ['Created', c.created_ms && moment(c.created_ms)],
    ]),
    ...(c.read_only
      ? []
      : [
          may('admin') &&
            form(
              async value => {
                await patch({ ...credentialBody(value), ...rightBody(c, value) });
                $('drawer').close();
              },
              credentialFields(c),
              rightFields(c),
              buttons(['Save', 'main']),
            ),
          mayOrOwns('admin') &&
            careful('Replace the secret', 'The current secret stops working at once.', async () =>
              showSecret(title, credentialSecret(await patch({ new_secret: true }))),
            ),
          deletion(
            'credentials',
            c,
            'Delete the credential',
            `Its secret stops working at once.${isInUse(c) ? ' You are signed in with it.' : ''}`,
          ),
        ]),
  );
});

export const addCredential = tenant =>
  show(
    'New credential',
    form(
      async value => {
        const c = await change('POST', '/api/v2/credentials', {
          tenant,
          label: value('label'),
          ...credentialBody(value),
        });
        showSecret(`Credential ${c.label}`, credentialSecret(c));
      },
      field('Label', 'label', null, { required: true, placeholder: 'e.g. newsletter' }),
      credentialFields({ may_send: true, may_manage: !state.tenantOnly }),
      buttons(['Add', 'main']),
    ),
  );

/* ---- webhooks ---- */

const webhookFields = w => [
  field('URL', 'url', w.url, {
    wide: true,
    required: true,
    inputmode: 'url',
    placeholder: 'e.g. https://app.example.com/events',
  }),
  field('Event types', 'kinds', w.kinds.join(', '), { wide: true, placeholder: 'all, or e.g. bounced, complained' }),
  choice('Format', 'format', w.format, [
    ['postrider', 'Postrider'],
    ['mailgun', 'Mailgun'],
    ['sendgrid', 'SendGrid'],
    ['listmonk', 'listmonk'],
  ]),
];
const webhookBody = value => ({
  url: value('url'),
  format: value('format'),
  kinds: (value('kinds') || '').split(/[\s,]+/).filter(Boolean),
});

/* null: it is a consumer of the configuration. */
export const statusOf = async w =>
  w.read_only ? null : call(`${pathOf('webhooks', w.name)}/status`).catch(() => ({ state: 'unknown' }));

export const showWebhook = drawer('webhooks', async w => {
  const s = await statusOf(w),
    title = `Webhook ${w.name}`;
  const patch = body => change('PATCH', pathOf('webhooks', w.name), { ...body, revision: w.revision });
  show(
    title,
    originNote(w),
    ...(w.read_only
      ? [facts([['URL', w.url]])]
      : [
          facts([
            ['State', tag(s.state)],
            s.lag_ms && ['Behind by', span(s.lag_ms)],
            ['Last success', s.success_ms ? ago(s.success_ms) : 'none known'],
            s.failure_ms && ['Last failure', `${ago(s.failure_ms)}: ${s.error}`],
            s.dropped_ms && ['Dropped events', `${number(s.dropped)}, last ${ago(s.dropped_ms)}`],
            s.set_aside && ['Refused events', number(s.set_aside)],
            w.public_key && ['Public key', copyable(w.public_key, 'the public key')],
          ]),
          s.set_aside && mayOrOwns('operator')
            ? careful('Send refused events again', 'Those that are refused again stay set aside.', async () => {
                await patch({ resend: true });
                $('drawer').close();
              })
            : [],
          !mayOrOwns('operator') &&
            facts([
              ['URL', w.url],
              ['Event types', w.kinds.join(', ') || 'all'],
              ['Format', w.format],
            ]),
          mayOrOwns('operator') &&
            form(
              async value => {
                await patch({
                  ...webhookBody(value),
                  paused: value('paused'),
                  ...(w.has_previous_secret && !value('previous_secret') && { previous_secret: null }),
                });
                $('drawer').close();
              },
              webhookFields(w),
              check('Paused: events wait', 'paused', w.paused),
              w.has_previous_secret ? check('Also sign with the previous secret', 'previous_secret', true) : [],
              buttons(['Save', 'main']),
            ),
          mayOrOwns('operator') &&
            careful(
              'Replace the secret',
              'Requests are then signed with both secrets, until you turn the previous one off here.',
              async () => showSecret(title, webhookSecret(await patch({ new_secret: true }))),
            ),
          deletion('webhooks', w, 'Delete the webhook', 'Pending events will not be sent.'),
        ]),
  );
});

export const addWebhook = tenant =>
  show(
    'New webhook',
    form(
      async value => {
        const w = await change('POST', '/api/v2/webhooks', { tenant, label: value('label'), ...webhookBody(value) });
        showSecret(`Webhook ${w.name}`, webhookSecret(w));
      },
      field('Label', 'label', null, { placeholder: 'default' }),
      webhookFields({ kinds: [] }),
      buttons(['Add', 'main']),
    ),
  );

/* ---- templates ---- */

const source = (title, text) => text && [h('h3', {}, title), h('pre', { tabindex: 0 }, text)];

export const showTemplate = drawer('templates', t =>
  show(
    `Template ${t.name}`,
    originNote(t),
    facts([['Subject', t.subject]]),
    source('Text', t.text),
    source('HTML', t.html),
    deletion(
      'templates',
      t,
      'Delete the template',
      'Requests that name it will be refused. Queued mail is still sent.',
    ),
  ),
);

/* ---- lists ---- */

export const showList = drawer('lists', l =>
  show(
    `List ${l.name}`,
    originNote(l),
    facts([
      ['Title', l.title],
      ['Description', l.description],
      ['Public', l.public ? 'yes' : 'no'],
    ]),
    deletion('lists', l, 'Delete the list', 'Readers no longer see its name. Those who have left it stay out.'),
  ),
);
