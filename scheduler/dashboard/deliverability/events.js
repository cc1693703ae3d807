/* The messages behind a figure, from the event log. */
import { call, gap, h, state, table } from '../base.js';
import { allPages } from '../csv.js';
import { idCell } from '../messages.js';
import { cell, note, panel, words } from './panels.js';
import { query, when } from './view.js';

const PAGE = 50,
  REQUESTS = 5,
  REPORTS = ['complained', 'unsubscribed', 'bounced_later'];
const KINDS = { accepted: 'in', delivered: 'ok', deferred: 'late', unsubscribed: 'late', deleted: '' };

const row = e =>
  h(
    'tr',
    {},
    idCell(e.id, e.recipient),
    h(
      'td',
      { class: 'full' },
      'sender' in e ? `${e.sender || '<>'} → ${e.recipient}` : e.recipient || 'Unknown recipient',
      note(e.reply || e.reason),
    ),
    h(
      'td',
      { 'data-head': 'Event' },
      h(
        'span',
        { class: `tag ${KINDS[e.event] ?? 'bad'}` },
        e.event === 'deleted' && e.cause ? 'suppressed' : words(e.event),
      ),
    ),
    cell('Time', when(e.at_ms / 1000)),
  );

/* covered: what the statistics answer for the view's period, which they widen to whole minutes, hours or days. */
export async function messagesBehind(view, covered) {
  const { events, pattern, failure, during } = view.params,
    { domain, ...scope } = view.scope;
  const [from, to] = /^\d{1,10}-\d{1,10}$/.test(during) ? during.split('-').map(Number) : [covered.from, covered.to];
  const names = { ...scope, sending_domain: domain },
    without =
      Object.keys(names)
        .filter(d => names[d] === '')
        .join() || null;
  /* A report counts at the time of its mail, and the log has it at the time of its arrival. */
  const reports = events.split(',').every(e => REPORTS.includes(e));
  const filter = {
    ...names,
    without,
    counted: true,
    event: events,
    pattern,
    failure,
    from,
    to: reports ? null : to,
    limit: PAGE,
  };
  const list = table(
      'cards',
      [['Message'], ['From, to'], ['Event'], ['Time', 'n']],
      [],
      allPages(`/api/v2/log/search?${query({ ...filter, limit: 1000 })}`, 'events'),
    ),
    rows = list.tBodies[0],
    said = h('p', { class: 'empty', role: 'status' });
  const further = h(
    'button',
    {
      type: 'button',
      onclick: () =>
        read().catch(e => {
          said.textContent = e.message;
        }),
    },
    'Show older ones',
  );
  let page = {},
    reading = false;

  async function read() {
    if (reading) return;
    reading = true;
    try {
      const wanted = rows.children.length + PAGE;
      for (let n = 0; n === 0 || (n < REQUESTS && page.next && rows.children.length < wanted); n++) {
        page = await call(`/api/v2/log/search?${query({ ...filter, cursor: page.next })}`);
        rows.append(...page.events.map(row));
        if (page.missing_shards?.length) state.missingShards = page.missing_shards;
      }
    } finally {
      reading = false;
    }
    list.hidden = !rows.children.length;
    further.hidden = !page.next;
    said.textContent = [
      list.hidden && (page.next || gap(page) ? 'None found so far.' : 'The event log has no such message.'),
      page.next
        ? `Searched back to ${when(page.searched_ms / 1000)}.`
        : page.since_ms > from * 1000 &&
          `The log begins on ${when(page.since_ms / 1000)}, ` +
            `so the statistics may count older mail that is not listed here.`,
    ]
      .filter(Boolean)
      .join(' ');
  }

  await read();
  return panel(
    'behind',
    `Messages: ${words(events).replaceAll(',', ', ')}${failure ? ` (${words(failure)})` : ''}`,
    h(
      'p',
      { class: 'read' },
      reports ? `all reports received since ${when(from)}` : `${when(from)} to ${when(to)}, newest first`,
    ),
    pattern && h('p', { class: 'fact reply' }, pattern),
    list,
    said,
    further,
  );
}
