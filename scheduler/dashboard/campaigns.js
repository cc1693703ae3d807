/* The list of campaigns, and the state and buttons of one. */
import { $, call, gap, h, may, mayOrOwns, moment, number, plural, replaceTable, state, table } from './base.js';
import { amountOf, confirmAction, opener } from './confirm.js';
import { allPages } from './csv.js';
import { query, tag } from './objects.js';
import { whyUnknown } from './search.js';
import { showSuspension, suspendButton } from './suspensions.js';

const PAGE = 50,
  REQUESTS = 5;
const STATES = ['scheduled', 'sending', 'suspended', 'cancelled', 'done'];
const titleOf = c => `${c.campaign} of ${c.tenant}`;
const change = (action, { tenant, campaign }, more) => call('/api/v2/campaigns', { action, tenant, campaign, ...more });
const unconfirmed = answer =>
  (answer.everywhere === false || gap(answer)) && 'Not all shards have confirmed it yet: repeat this to be sure.';

const cancellation = c => ({
  title: `Cancel ${titleOf(c)}`,
  final: true,
  count: () => change('cancel', c, { dry_run: true }),
  describe: preview => ({
    question: `Cancel the campaign, and delete ${amountOf(preview)}?`,
    button: 'Cancel the campaign',
    notes: [
      preview.submitting && 'More of its mail may be on the way. What is accepted until you confirm is deleted too.',
      'New mail of this campaign is refused until you resume it. Nobody gets a bounce, and deleted mail does not come back.',
    ],
  }),
  async act(_, reason) {
    const answer = await change('cancel', c, { reason });
    return [
      answer.changed ? `Cancelled, with ${amountOf(answer)} in the queue.` : 'It had already been cancelled.',
      answer.in_delivery > 0 &&
        `Already in delivery: ${plural(answer.in_delivery, 'recipient')}, whose mail may arrive but will not be retried.`,
      answer.deleting > 0 && `The mail of ${plural(answer.deleting, 'recipient')} is stopped, and still being deleted.`,
      unconfirmed(answer),
    ];
  },
});

const resumption = c => ({
  title: `Resume ${titleOf(c)}`,
  count: () => change('resume', c, { dry_run: true }),
  describe: preview => ({
    question: c.state === 'cancelled' ? 'Accept new mail of this campaign again?' : `Send ${amountOf(preview)}?`,
    button: 'Resume the campaign',
    notes: [
      c.state === 'cancelled' && 'Deleted mail does not come back.',
      c.suspension.all_tenants && "Other tenants' campaigns of this name stay suspended.",
    ],
  }),
  async act(_, reason) {
    const answer = await change('resume', c, { reason });
    return [
      answer.changed ? 'Resumed.' : 'Nothing was changed: it had already been resumed.',
      answer.remaining && `The ${answer.remaining}'s suspension goes on.`,
      unconfirmed(answer),
    ];
  },
});

export function campaignButtons(c) {
  const which = { campaign: c.campaign, tenant: c.tenant },
    stop = c.suspension,
    cancelled = c.state === 'cancelled';
  const button = (word, onclick, kind = '') =>
    opener(`${word}…`, `${word.toLowerCase()} Campaign ${titleOf(c)}`, onclick, `small ${kind}`);
  const resume = () =>
    stop.origin === 'guard' ? showSuspension({ ...stop, ...which, scope: 'campaign' }) : confirmAction(resumption(c));
  return [
    !cancelled && (!stop || stop.origin === 'guard') && suspendButton(which, 'small'),
    stop && (cancelled ? mayOrOwns('operator') : may('operator')) && button('Resume', resume),
    !cancelled && mayOrOwns('operator') && button('Cancel', () => confirmAction(cancellation(c)), 'danger'),
  ];
}

function detailOf({ state, suspension, start_ms, submitting, hours }) {
  if (suspension) {
    const { since_ms, by, reason } = suspension;
    return `since ${moment(since_ms)}${by ? `, by ${by}` : ''}${reason ? `: ${reason}` : ''}`;
  }
  const daily = hours && `sending hours ${hours.daily} ${hours.time_zone}`;
  if (state === 'scheduled' && hours && !hours.open) return `waits for its ${daily}, until ${moment(start_ms)}`;
  const detail = state === 'scheduled' ? `starts ${moment(start_ms)}` : submitting && 'more mail may be submitted';
  return [detail, daily].filter(Boolean).join('; ');
}

export const campaignState = c => [tag(c.state), h('p', { class: 'why' }, detailOf(c))];

function row(c, incomplete) {
  const which = query({ tenant: c.tenant, campaign: c.campaign });
  const figure = n => (incomplete ? (n ? `at least ${number(n)}` : 'unknown') : number(n));
  const link = (page, text) => h('a', { href: `#/${page}?${which}`, 'data-dest': `${page} ${titleOf(c)}` }, text);
  return h(
    'tr',
    {},
    h(
      'td',
      { class: 'full' },
      link('deliverability', c.campaign),
      !state.tenantOnly && h('p', { class: 'why' }, `of ${c.tenant}`),
    ),
    h('td', { class: 'full' }, campaignState(c)),
    h('td', { class: 'n', 'data-head': 'Recipients' }, figure(c.accepted)),
    h('td', { class: 'n', 'data-head': 'Delivered' }, figure(c.delivered)),
    h('td', { class: 'n', 'data-head': 'Queued' }, link('messages', figure(c.recipients))),
    mayOrOwns('operator') && h('td', { class: 'full' }, h('div', { class: 'actions' }, campaignButtons(c))),
  );
}

/* With a state, pages can be short. */
async function readPage(filter, cursor) {
  const page = { campaigns: [], next: cursor };
  for (let n = 0; n === 0 || (n < REQUESTS && page.next && page.campaigns.length < PAGE); n++) {
    const part = await call(`/api/v2/campaigns?${query({ ...filter, cursor: page.next, limit: PAGE })}`);
    page.campaigns.push(...part.campaigns);
    page.next = part.next;
    if (gap(part)) page.missing_shards = part.missing_shards;
  }
  return page;
}

async function whyNone(page, filter, cursor) {
  if (gap(page)) return `Unknown. ${gap(page)}.`;
  if (page.next || cursor) return 'No campaign in this part of the list.';
  if (filter.tenant || filter.state) return (await whyUnknown(filter)) || 'No campaign matches.';
  return 'There are no campaigns yet. One appears here with its first message.';
}

export async function campaigns(params) {
  const hash = location.hash,
    cursor = params.get('cursor');
  const filter = { tenant: params.get('tenant'), state: STATES.find(s => s === params.get('state')) };
  const page = await readPage(filter, cursor);
  const link = (text, changes, props) =>
    h('a', { href: `#/campaigns?${query({ ...filter, ...changes })}`, 'data-dest': text, ...props }, text);
  const heads = [['Campaign'], ['State'], ['Recipients', 'n'], ['Delivered', 'n'], ['Queued', 'n']];
  const view = h(
    'div',
    {},
    h(
      'div',
      { class: 'head' },
      h('h2', {}, filter.tenant ? `Campaigns of ${filter.tenant}` : 'Campaigns'),
      h(
        'nav',
        { class: 'switch', 'aria-label': 'State' },
        [undefined, ...STATES].map(s =>
          link(s ?? 'all', { state: s }, { 'aria-current': s === filter.state && 'true' }),
        ),
      ),
    ),
    page.campaigns.length
      ? table(
          'cards three',
          mayOrOwns('operator') ? [...heads, ['Actions']] : heads,
          page.campaigns.map(c => row(c, gap(page))),
          allPages(`/api/v2/campaigns?${query({ ...filter, limit: 1000 })}`, 'campaigns'),
        )
      : h('p', { class: 'empty' }, await whyNone(page, filter, cursor)),
    (page.next || cursor) &&
      h('p', { class: 'pager' }, cursor && link('First page'), page.next && link('Next page', { cursor: page.next })),
  );
  if (hash === location.hash && !view.isEqualNode($('campaign-list').firstElementChild))
    replaceTable($('campaign-list'), view);
}
