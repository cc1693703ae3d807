/* Suspending and resuming, wherever a page offers it. */
import { redraw } from './app.js';
import { $, call, facts, h, may, moment, plural, Refused, show, span } from './base.js';
import { opener } from './confirm.js';
import { buttons, choice, field, form } from './forms.js';

const SCOPES = ['tenant', 'source', 'provider', 'destination'];
const DURATIONS = [
  ['900', '15 minutes'],
  ['3600', '1 hour'],
  ['14400', '4 hours'],
  ['86400', '1 day'],
  ['0', 'indefinitely'],
];
const capital = word => word[0].toUpperCase() + word.slice(1);
const close = () => $('drawer').close();

export const stopName = s => s[s.scope];
export const ofTenant = s => (s.scope === 'campaign' ? ` of ${s.tenant || 'all tenants'}` : '');
export const stopEnds = s => (s.until_ms ? `in ${span(s.until_ms - Date.now())}` : 'when resumed');
export function stopText(s) {
  if (s.scope !== 'destination') return `${capital(s.scope)} ${stopName(s)}${ofTenant(s)}`;
  return s.destination === '*' ? 'All mail' : s.destination;
}

export const forHowLong = (label, usual) => choice(label, 'for', usual, DURATIONS);
export const reasonField = required =>
  field(required ? 'Reason' : 'Reason (optional)', 'reason', null, {
    wide: true,
    required,
    maxlength: 200,
    placeholder: 'for the audit log and your colleagues',
  });

/* Throws unless the change holds in the whole cluster. */
export async function changeStop(body, path = '/api/v2/suspensions') {
  const answer = await call(path, body);
  redraw();
  if (answer.shards < answer.of)
    throw new Error(
      `${answer.shards} of ${plural(answer.of, 'shard')} applied the change; the others have no leader. Try again.`,
    );
  if (answer.everywhere === false)
    throw new Error('The change is stored, but not all shards have confirmed it yet. Try again to be sure.');
  return answer;
}

/* named(value): what to suspend, in the members of the API. */
export const suspendForm = (named, after, ...fields) =>
  form(
    async value => {
      await changeStop({
        action: 'suspend',
        ...named(value),
        for_s: Number(value('for')) || null,
        reason: value('reason'),
        new_name: value('new_name'),
      });
      await after();
    },
    ...fields,
    forHowLong('Suspend for', '0'),
    reasonField(true),
    buttons(['Suspend', 'danger']),
  );

export const resumeForm = (s, after) =>
  form(
    async value => {
      const { changed, remaining } = await changeStop({
        action: 'resume',
        origin: ['tenant', 'campaign'].includes(s.scope) ? s.origin || 'operator' : undefined,
        tenant: s.tenant,
        [s.scope]: stopName(s),
        reason: value('reason'),
      });
      if (!changed) return 'Nothing was changed: this suspension had already ended.';
      if (remaining) return `Resumed, but the ${remaining}'s suspension goes on.`;
      await after();
    },
    reasonField(false),
    buttons(['Resume now', 'main']),
  );

export const showSuspension = s =>
  show(
    stopText(s),
    facts([
      ['Slowed to', s.rate],
      ['Except', s.except],
      ['Ends', stopEnds(s)],
      ['Since', moment(s.since_ms)],
      ['By', s.by],
      ['Reason', s.reason],
    ]),
    may('operator') && resumeForm(s, close),
  );

const EFFECT = 'Mail is accepted and queued, but not sent until the suspension ends.';

export const askStop = () =>
  show(
    'Suspend',
    h('p', {}, `${EFFECT} If you suspend a source, the other sources in its pool send its mail.`),
    suspendForm(
      value => ({ [value('scope')]: value('name') ?? '' }),
      close,
      choice(
        'Scope',
        'scope',
        'tenant',
        SCOPES.map(scope => [scope, capital(scope)]),
      ),
      field('Name', 'name', null, { required: true, maxlength: 255 }),
    ),
  );

/* which: {tenant}, or {campaign, tenant}. */
export function suspendButton(which, kind = null) {
  const title = stopText({ scope: which.campaign ? 'campaign' : 'tenant', ...which });
  const ask = () =>
    show(
      title,
      h('p', {}, EFFECT),
      suspendForm(() => which, close),
    );
  return may('operator') && opener('Suspend…', `suspend ${title}`, ask, kind);
}

export async function tenantButtons(tenant) {
  if (!may('operator')) return [];
  const { suspensions } = await call('/api/v2/suspensions').catch(e => {
    if (!(e instanceof Refused)) throw e;
    return { suspensions: [] };
  });
  const own = suspensions.filter(s => s.scope === 'tenant' && s.tenant === tenant);
  const resume = s =>
    opener(s.origin ? "End the guard's suspension…" : 'Resume…', `resume ${s.origin || 'operator'}`, () =>
      showSuspension(s),
    );
  return [own.every(s => s.origin) && suspendButton({ tenant }), ...own.map(resume)];
}
