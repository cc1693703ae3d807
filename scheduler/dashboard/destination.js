/* One destination in the drawer; suspensions and limits set by hand. */
import { flushButton } from './actions.js';
import { $, ago, call, attempt, facts, gap, h, may, moment, number, open, replaceTable, span, table } from './base.js';
import { stateTag } from './overview.js';
import { paceFacts, sourcesOf } from './pace.js';
import { changeStop, forHowLong, ofTenant, reasonField, resumeForm, showSuspension, stopEnds, stopName, stopText, suspendForm } from './suspensions.js';
import { askWait, waitView } from './wait.js';

/* An override is a suspension of limits, with others in their place. */
const limitText = s => Object.entries(s.limits).map(([k, v]) => `${k.replaceAll('_', ' ')} ${v}`).join(', ');

function destinationForms(d) {
  if (!may('operator')) return [];
  const again = () => showDestination(d.destination), stop = d.suspension;
  if (!stop) return [suspendForm(() => ({ destination: d.destination }), again), h('div', { class: 'actions' }, flushButton(d.destination, again))];
  return [stop.destination !== d.destination && h('p', { class: 'why' }, `Resuming affects more than this destination: ${stopText(stop)}.`), resumeForm(stop, again)];
}

/* Sets other limits for `name`, or ends those of `s`. */
function limitForm(s, name, after) {
  if (!may('operator')) return null;
  const said = h('p', { class: 'said', role: 'status' });
  const form = h('form', { class: 'act', onsubmit: e => {
    e.preventDefault();
    const f = new FormData(form);
    const limits = Object.fromEntries(['connections', 'rate'].map(k => [k, (f.get(k) || '').trim()]).filter(([, v]) => v));
    const body = s ? { action: 'unset', [s.scope]: stopName(s) } : { action: 'set', destination: name, limits, for_s: Number(f.get('for')) || null };
    attempt(form, said, async () => {
      const { changed } = await changeStop({ ...body, reason: f.get('reason') }, '/api/v2/overrides');
      if (s && !changed) return 'Nothing was changed: these limits had already ended.';
      await after();
      return '';
    });
  } },
  s ? null : [h('label', {}, 'Connections', h('input', { name: 'connections', inputmode: 'numeric', placeholder: 'as configured', autocomplete: 'off' })),
    h('label', {}, 'Message rate', h('input', { name: 'rate', placeholder: 'e.g. 10/min', autocomplete: 'off', spellcheck: 'false' })), forHowLong('Override for', '3600')],
  reasonField(!s), h('button', { class: 'main' }, s ? 'End now' : 'Set limits'), said);
  return form;
}

const limitFacts = s => facts([['Limits', limitText(s)], ['Ends', s.until_ms ? stopEnds(s) : 'when unset'], ['Since', moment(s.since_ms)], ['By', s.by], ['Reason', s.reason]]);

/* Those that hold here, each with its end; another one can only take the place of the destination's own. */
function limitsOf(d) {
  const after = () => showDestination(d.destination);
  const set = (d.overrides || []).map(s => [h('h3', {}, s.scope === 'destination' ? 'Limit override' : `Limit override for ${stopText(s)}`), limitFacts(s), limitForm(s, null, after)]);
  return [...set.flat(), may('operator') && h('details', { class: 'limits' }, h('summary', {}, 'Override limits temporarily'), limitForm(null, d.destination, after))];
}

const silentAbout = s => ({ source: s.name ? `mail from our source ${s.name}` : 'mail from our address', site: 'mail', sender: `mail from ${s.name}`,
  dkim: `mail signed by ${s.name}`, tenant: `mail from the tenant ${s.name}`, recipient: `mail for ${s.name}`,
  domain: `mail for ${s.name.replace('/', ' from our source ')}`, campaign: `mail from the campaign ${s.name}`, forwarded: `forwarded mail from ${s.name}` })[s.about];
const askedFor = s => s.about === 'alert' ? 'Alert' : s.rate ? `At most ${s.rate} of ${silentAbout(s)}`
  : `No ${silentAbout(s)}${s.then === 'other_source' ? '; it is sent from other sources' : ''}`;

/* What its refusals ask for, and who may end that. */
function silencesOf(d) {
  if (!d.silences?.length) return [];
  const said = h('p', { class: 'said', role: 'status' }), form = h('form', { class: 'act' });
  const forget = s => attempt(form, said, async () => {
    await changeStop({ action: 'forget', destination: s.destination, about: s.about, name: s.name }, '/api/v2/silences');
    setTimeout(() => form.isConnected && showDestination(d.destination), 400);
    return 'Done.';
  });
  form.append(table('cards', [['Scope and reason'], ['Ends'], ['']], d.silences.map(s => h('tr', {},
    h('td', { class: 'full' }, askedFor(s), h('p', { class: 'why' }, `${s.reply} (rule ${s.rule})`)), h('td', { 'data-head': 'Ends' }, `in ${span(s.until_ms - Date.now())}`),
    h('td', { class: 'short' }, may('operator') && h('button', { type: 'button', onclick: () => forget(s) }, 'Clear'))))), said);
  return [h('h3', {}, 'Active back-offs'), form];
}

function showStop(s) {
  if (s.limits) open(stopText(s), limitFacts(s), limitForm(s, null, () => $('drawer').close()));
  else showSuspension(s);
}

/* list: or the error that came in its place. */
export function drawStops(list, box, panel) {
  if (list instanceof Error) { box.replaceChildren(h('p', { class: 'empty' }, `Unknown: ${list.message}`)); panel.hidden = false; return; }
  const rows = list.map(s => h('tr', {},
    h('td', { class: 'full' }, h('button', { class: 'link', type: 'button', 'data-dest': `${s.scope} ${stopName(s)}${ofTenant(s)}`, onclick: () => showStop(s) }, stopText(s)), s.rate && ` (slowed to ${s.rate})`, h('p', { class: 'why' }, s.limits ? `${limitText(s)}: ${s.reason}` : s.reason)),
    h('td', { 'data-head': 'Ends' }, stopEnds(s)), h('td', { 'data-head': 'By' }, s.by)));
  replaceTable(box, rows.length ? table('cards', [['Scope and reason'], ['Ends'], ['By']], rows) : '');
  panel.hidden = rows.length === 0;
}

const reply = r => r.text || `${r.code} delivered`;

export const destinationNamed = (name, source) => call(`/api/v2/destinations/${encodeURIComponent(name)}${source ? `?sources=${encodeURIComponent(source)}` : ''}`);

export async function showDestination(name) {
  let d;
  try {
    d = await destinationNamed(name);
  } catch (e) { open(name, h('p', {}, e.message)); return; }
  const replies = (d.replies || []).slice(0, 10);
  const kind = { delivered: 'ok', temp: 'late', perm: 'bad' };
  const wait = await askWait({ destination: d.destination });
  open(name, gap(d) && h('p', { class: 'trouble' }, `${gap(d)}, so more mail may be waiting.`), wait.messages ? waitView(wait) : h('p', { class: 'fact' }, d.why),
    facts([['Waiting', `${number(d.ready)} ready, ${number(d.scheduled)} later${d.suspended ? `, ${number(d.suspended)} suspended` : ''}`], ['In delivery', number(d.inflight + d.held)],
      ['Connections', d.limit || d.allowed ? `${d.connections} of ${d.limit || d.allowed}` : 'none yet'], ['Next attempt', d.next_due_ms && d.next_due_ms > Date.now() ? `in ${span(d.next_due_ms - Date.now())}` : ''],
      ...paceFacts(d), ['State', stateTag(d)], d.suspended_until_ms && ['Ends', `${moment(d.suspended_until_ms)}, in ${span(d.suspended_until_ms - Date.now())}`]]),
    destinationForms(d),
    silencesOf(d),
    (d.pauses || []).map(p => h('p', { class: 'why' }, `Paused: ${p.text}; next probe in ${span(p.next_probe_ms - Date.now())}`)),
    limitsOf(d),
    sourcesOf(d),
    h('h3', {}, 'Recent replies'),
    replies.length ? table('', [['Reply'], ['Count', 'n'], ['Last seen']], replies.map(r => h('tr', {}, h('td', {}, h('span', { class: `tag ${kind[r.outcome] || ''}` }, { temp: 'deferred', perm: 'refused' }[r.outcome] || r.outcome), ' ', reply(r)), h('td', { class: 'n' }, number(r.count)), h('td', { class: 'short' }, ago(r.at_ms)))), () => d.replies)
      : h('p', { class: 'empty' }, 'No attempt since the scheduler started.'),
    h('p', {}, h('a', { href: `#/messages?destination=${encodeURIComponent(name)}`, onclick: () => $('drawer').close() }, 'Show queued messages')));
}
