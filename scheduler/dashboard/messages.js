/* Messages: found, shown with all that has happened to them, acted on; events as they come. */
import { $, ago, all, attempt, bytes, call, clock, facts, h, moment, open, plural, replaceTable, span, state, table } from './base.js';

const whom = e => e.recipient_count > 1 ? `${e.recipients[0] || 'a recipient'} and ${e.recipient_count - 1} more` : e.recipients && e.recipients[0] || plural(e.recipient_count || 0, 'recipient');
const remote = e => e.remote ? ` (${e.remote})` : '';

const FOUND_BY = ['domain', 'recipient', 'sender', 'message_id', 'campaign', 'tenant'];
const LOGGED = { held: ['in', 'Held'], released: ['in', 'Released'], deleted: ['', 'Deleted'], bounced_later: ['bad', 'Bounced later'],
  complained: ['bad', 'Complaint'], unsubscribed: ['late', 'Unsubscribed'], replied: ['', 'Automatic reply'] };

/* An event as colour, word and sentence. */
function tell(e) {
  const answer = e.text || `${e.code || ''} ${e.enhanced || ''}`;
  const kinds = {
    received: () => ['in', 'Received', `from <${e.sender || ''}> to ${whom(e)}, ${bytes(e.size)}${e.client_address ? `, by ${e.client_name || ''} [${e.client_address}]` : ', made by the queue itself'}`],
    queued: () => ['in', 'Safe', 'on the disks of a majority of the schedulers; the sender got its 250'],
    sent: () => ['', 'Attempt', `number ${e.attempt}${e.domain ? ` for ${e.domain}` : ''}, by ${e.node || 'a deliverer'}`],
    reported: () => ['late', 'Sender told', `by message ${e.report}`],
    act: () => ['in', { retry: 'Retry', hold: 'Held', release: 'Released', delete: 'Deleted', bounce: 'Bounced', redirect: 'Redirected', requeue: 'Requeued' }[e.act], `by ${e.by}${e.reason ? `: ${e.reason}` : ''}`],
    gone: () => [{ delivered: 'ok', deleted: '' }[e.how] ?? 'bad', 'Done', `${e.how}; nothing of it is left in the queue`],
    reply: () => ({
      delivered: ['ok', 'Delivered', `to ${whom(e)}: ${answer}${remote(e)}`],
      temp: ['late', 'Put off', `${whom(e)}: ${answer}${remote(e)}${e.next_ms > e.at_ms ? `; again after ${span(e.next_ms - e.at_ms)}` : ''}`],
      perm: ['bad', 'Bounced', `${whom(e)}: ${answer}${remote(e)}`],
      expired: ['bad', 'Given up', `${whom(e)}: ${answer}${remote(e)}`],
    }[e.outcome] || ['late', 'Broke off', `${whom(e)}: ${answer}${remote(e)}`]),
  };
  const [kind, word] = LOGGED[e.event] || ['', e.event];
  return (kinds[e.event] || (() => [kind, word, e.recipients ? `${whom(e)}${e.text || e.reason ? `: ${e.text || e.reason}` : ''}${remote(e)}` : '']))();
}

/* Reads the event log backwards until `enough` says so, for a few requests at most. The last page says where to go on. */
async function readLog(query, cursor, events, enough) {
  for (let n = 1; ; n++) {
    const page = await call(`/api/v1/log/search?${query}&limit=1000&cursor=${cursor}`);
    events.push(...page.events);
    if (page.missing_shards?.length) state.missingShards = page.missing_shards;
    cursor = page.next;
    if (!cursor || n === 5 || enough()) return page;
  }
}

/* What the log has of a message and no scheduler remembers, in the form of remembered events. */
function forgotten(logged, remembered) {
  const outcomes = { deferred: 'temp', delivered: 'delivered', bounced: 'perm', expired: 'expired' };
  const acts = { accepted: ['redirect', 'requeue'], held: ['hold'], released: ['release'], bounced: ['bounce'], deleted: ['delete', 'redirect', 'requeue'] };
  const known = e => remembered.some(m => e.event === 'accepted' && m.event === 'received'
    || Math.abs(m.at_ms - e.at_ms) <= 1000 && (m.outcome && m.outcome === outcomes[e.event] || acts[e.event]?.includes(m.act)));
  const same = new Map();
  for (const e of logged.filter(e => !known(e)).reverse()) {
    const key = JSON.stringify([e.at_ms, e.event, e.reply, e.reason]), outcome = outcomes[e.event];
    if (!same.has(key)) same.set(key, { ...e, event: outcome ? 'reply' : e.event === 'accepted' ? 'received' : e.event, outcome, text: e.reply, client_address: e.client, recipients: [e.recipient], recipient_count: 0 });
    same.get(key).recipient_count++;
  }
  return [...same.values()];
}

function messageForm(id, m) {
  const said = h('p', { class: 'said', role: 'status' });
  const button = (action, text, kind) => h('button', { type: 'submit', value: action, class: kind || null, formnovalidate: action !== 'delete' }, text);
  const form = h('form', { class: 'act', onsubmit: e => {
    e.preventDefault();
    const action = e.submitter ? e.submitter.value : 'retry';
    attempt(form, said, async () => {
      const answers = await all('/api/v1/actions', { action, ids: [id], reason: new FormData(form).get('reason') });
      setTimeout(() => showMessage(id), 400);
      return answers.some(a => a.value.changed > 0) ? 'Done.' : 'Nothing to change: it has moved on.';
    });
  } }, h('label', { class: 'wide' }, 'Reason', h('input', { name: 'reason', required: true, maxlength: 200 })),
  m.state === 'held' ? button('release', 'Release', 'main') : [button('retry', 'Try now', 'main'), button('hold', 'Hold')], button('delete', 'Delete', 'danger'), said);
  return form;
}

/* Says how much of the log has been searched, so that "none" is never said of the rest. */
function coverage(log, further) {
  const behind = log.behind ? ' This node is not up to date: the latest events may be missing.' : '';
  if (!log.next) return h('p', { class: 'why' }, `The event log has been searched back to its beginning, ${moment(log.since_ms)}.${behind}`);
  return h('p', { class: 'why' }, `The event log has been searched back to ${moment(log.searched_ms)} only.${behind} `,
    h('button', { type: 'button', class: 'further', onclick: e => { e.target.disabled = true; further(); } }, 'Search further back'));
}

export async function showMessage(id, logged = [], cursor = '') {
  let traces, m = null;
  try { traces = await all(`/api/v1/messages/${encodeURIComponent(id)}/trace`); } catch (e) { open(id, h('p', {}, e.message)); return; }
  const log = await readLog(`id=${encodeURIComponent(id)}`, cursor, logged, () => false).catch(() => ({}));
  const remembered = traces.flatMap(t => t.value.events);
  const events = [...forgotten(logged, remembered), ...remembered].sort((a, b) => a.at_ms - b.at_ms), home = traces.find(t => t.value.leads);
  if (home && !events.some(e => e.event === 'gone'))
    m = await call(`/api/v1/messages/${encodeURIComponent(id)}`, home.node === state.self ? null : home.node).catch(() => null);
  const whole = events.some(e => e.event === 'received'), first = events[0];
  const words = { ready: 'due now', scheduled: `waits for its next try${m && m.due_ms ? `, in ${span(m.due_ms - Date.now())}` : ''}`, inflight: 'on its way', held: 'held by an operator' };
  open(id, h('p', { class: 'fact' }, m ? `In the queue: ${words[m.state]}.` : events.length ? 'Not in the queue any more.' : log.next ? 'Not in the queue.' : 'Nothing is known of this message.'),
    m && facts([['From', m.sender || '<> (a bounce)'], ['To', m.recipients.map(r => r.address).slice(0, 20).join(', ')], ['Size', bytes(m.size)], ['Received', `${moment(m.arrival_ms)}, ${ago(m.arrival_ms)}`], ['Given up', `in ${span(m.expiry_ms - Date.now())}`], ['Metadata', JSON.stringify(m.metadata)], ['Tags', m.tags?.join(', ')], ['In quarantine', m.quarantine], ['On hold', m.hold]]),
    m && messageForm(id, m),
    events.length ? h('h3', {}, 'What has happened') : null,
    events.length ? h('ol', { class: 'line' }, events.map(e => {
      const [kind, word, text] = tell(e);
      return h('li', { class: kind || null }, h('b', {}, word), h('time', {}, `${moment(e.at_ms)}  +${((e.at_ms - first.at_ms) / 1000).toFixed(e.at_ms - first.at_ms < 10000 ? 3 : 0)} s`), h('p', {}, text));
    })) : null,
    log.next || log.behind || log.on && !whole ? coverage(log, () => showMessage(id, logged, log.next)) : null,
    whole || log.on ? null : h('p', { class: 'why' }, `Earlier events are not remembered: the schedulers know what has happened since ${moment(Math.min(...traces.map(t => t.value.since_ms)))} (admin.history).`));
}

/* Of the latest events of a message's recipients, the last one here is its state; one that is not here means that it still waits. */
const FATES = ['delivered', 'deleted', 'expired', 'bounced', 'bounced_later', 'complained'];

/* events: newest first. */
function fold(events) {
  const rows = new Map(), seen = new Set();
  for (const e of events) {
    if (/^(replied|unsubscribed|(un)?suppressed|(domain|guard)_.*)$/.test(e.event) || seen.has(`${e.id} ${e.place}`)) continue;
    seen.add(`${e.id} ${e.place}`);
    if (!rows.has(e.id)) rows.set(e.id, { id: e.id, sender: e.sender, at_ms: e.received_ms, recipient_count: 0, rank: -1 });
    const m = rows.get(e.id), rank = FATES.includes(e.event) ? FATES.indexOf(e.event) : FATES.length;
    m.recipient_count++;
    if (rank >= m.rank) Object.assign(m, { rank, recipients: [e.recipient], state: FATES[rank] || 'queued', reply: `${e.reply || e.reason || (e.code ? `${e.code} ${e.enhanced || ''}` : '')}${remote(e)}` });
  }
  return [...rows.values()];
}

/* What has left the queue is in the event log, if that is on, and is remembered for a while (admin.history). before: the result to go on from. */
async function gone(params, before = { events: [], log: { next: '' }, most: 0 }) {
  const query = new URLSearchParams([...params].filter(([k, v]) => v && FOUND_BY.includes(k)));
  if (!query.size || params.get('state') || params.get('destination')) return { list: [], log: {} };
  const events = [...before.events], most = before.most + 50;
  const [answers, log] = await Promise.all([all(`/api/v1/history?${query}`).catch(() => []),
    readLog(query, before.log.next, events, () => fold(events).length >= most).catch(e => ({ failed: e.message }))]);
  const rows = new Map([...answers.flatMap(a => a.value.messages), ...fold(events)].map(m => [m.id, m]));
  /* The listing of the queue cannot look for a Message-ID, so waiting mail is shown here then. */
  const list = [...rows.values()].filter(m => m.state && (m.state !== 'queued' || params.get('message_id'))).sort((a, b) => b.at_ms - a.at_ms);
  return { list: log.on ? list : list.slice(0, 50), log, events, most };
}

export const idCell = id => h('td', { class: 'full' }, h('button', { class: 'link id', type: 'button', 'data-dest': id, onclick: () => showMessage(id) }, id));

function goneTable(list) {
  return [h('h3', {}, list.some(m => m.state === 'queued') ? 'Found' : 'Not in the queue any more'), table('cards', [['Message'], ['From, to'], ['Became'], ['Received', 'n']], list.map(m => h('tr', {},
    idCell(m.id), h('td', { class: 'full' }, `${m.sender || '<>'} → ${m.recipients[0] || ''}${m.recipient_count > 1 ? ` and ${m.recipient_count - 1} more` : ''}`, h('p', { class: 'why' }, m.reply)),
    h('td', { 'data-head': 'Became' }, h('span', { class: `tag ${{ delivered: 'ok', deleted: '', queued: 'late' }[m.state] ?? 'bad'}` }, m.state.replace('_', ' '))),
    h('td', { class: 'n short', 'data-head': 'Received' }, moment(m.at_ms)))))];
}

async function search(params, before) {
  const query = new URLSearchParams([...params].filter(([, v]) => v !== '')), box = $('found');
  query.set('limit', 100);
  const [answers, found] = await Promise.all([params.get('message_id') ? [] : all(`/api/v1/messages?${query}`), gone(params, before)]);
  if (params.toString() !== shown) return;
  const left = found.list, log = found.log;
  const searched = log.failed ? h('p', { class: 'why' }, `The event log could not be searched: ${log.failed}`)
    : log.on ? coverage(log, () => search(params, found).catch(e => box.append(h('p', { class: 'why' }, e.message)))) : null;
  const list = answers.flatMap(a => a.value.messages).sort((a, b) => a.arrival_ms - b.arrival_ms);
  const more = answers.some(a => a.value.next);
  if (list.length === 0) {
    const why = ![...params].some(([, v]) => v) ? 'The queue is empty.'
      : left.length || searched && (log.next || log.failed || log.behind) ? (params.get('message_id') ? '' : 'No message in the queue matches.')
        : log.on ? 'No message matches, in the queue or in the event log.' : 'No message matches, in the queue or among those that left it lately. `admin.history` says how much is remembered.';
    replaceTable(box, h('div', {}, why ? h('p', { class: 'empty' }, why) : null, left.length ? goneTable(left) : null, searched));
    return;
  }
  replaceTable(box, h('div', {}, table('cards three', [['Message'], ['From, to'], ['State'], ['Tries', 'n'], ['Age', 'n']], list.map(m => h('tr', {},
    idCell(m.id),
    h('td', { class: 'full' }, `${m.sender || '<>'} → ${m.recipients[0] ? m.recipients[0].address : ''}${m.recipients.length > 1 ? ` and ${m.recipients.length - 1} more` : ''}`, h('p', { class: 'why' }, m.recipients[0] ? m.recipients[0].diagnostic : '')),
    h('td', { 'data-head': 'State' }, h('span', { class: `tag ${{ held: 'in', scheduled: 'late', inflight: 'ok' }[m.state] || ''}` }, m.state)),
    h('td', { class: 'n', 'data-head': 'Tries' }, m.attempts), h('td', { class: 'n short', 'data-head': 'Age' }, span(Date.now() - m.arrival_ms))))),
  more ? h('p', { class: 'why' }, 'These are the oldest; there are more: narrow the search.') : '', left.length ? goneTable(left) : null, searched));
}

let shown = null;

export function messages(params) {
  const fields = $('filter').elements, asked = params.toString();
  /* Asked again by itself, the page leaves alone what somebody types meanwhile. */
  if (asked !== shown) {
    for (const name of [...FOUND_BY, 'destination', 'state']) fields[name].value = params.get(name) || '';
    $('found').replaceChildren(h('p', { class: 'empty asking' }, 'Asking the scheduler…'));
  }
  fields.destination.parentElement.hidden = !fields.destination.value;
  shown = asked;
  return search(params);
}

export async function events() {
  const silent = [];
  let last;
  await Promise.all(state.nodes.map(async node => {
    const after = state.places.get(node);
    try {
      const answer = await call(`/api/v1/events${after ? `?after=${after}` : ''}`, node === state.self ? null : node);
      state.places.set(node, answer.next);
      state.events.push(...answer.events);
    } catch (e) { last = e; silent.push(node); }
  }));
  if (silent.length === state.nodes.length) throw last;
  state.missing = silent;
  state.events = state.events.sort((a, b) => a.at_ms - b.at_ms).slice(-200);
  $('event-note').textContent = state.events.length ? 'the latest first' : 'Waiting for something to happen.';
  $('feed').replaceChildren(...state.events.slice().reverse().map(e => {
    const [kind, word, text] = tell(e);
    return h('li', {}, h('time', {}, clock(e.at_ms)), h('span', {}, h('span', { class: `tag ${kind}` }, word)), h('p', {}, h('button', { class: 'link id', type: 'button', onclick: () => showMessage(e.id) }, e.id), ` ${text}`));
  }));
}
