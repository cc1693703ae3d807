/* How far things have come: a campaign, and the warm-up of a source. Neither depends on the period that the page
 * shows. */
import { call, gap, h, mini, number, plural, state, table } from '../base.js';
import { campaignButtons, campaignState } from '../campaigns.js';
import { allPages, csvButton } from '../csv.js';
import { askWait, waitView } from '../wait.js';
import { chart, compact } from './charts.js';
import { cell, note, panel } from './panels.js';
import { DAY, nameOf, now, query, RANGES } from './view.js';

const DAYS_AHEAD = 2,
  KEPT_S = RANGES['13m'][1];
const since = since_s => ({ since_s, from: null, to: null });
const finished = f => f.delivered + f.bounced + f.expired + f.deleted + f.suppressed;

/* A page that names no tenant sums the campaigns of that name, but each has its own state and buttons. */
const campaignPart = (c, named) =>
  h(
    'div',
    { class: 'campaign' },
    h('div', {}, named && [h('b', {}, c.tenant), ' '], campaignState(c)),
    h('div', { class: 'actions' }, campaignButtons(c)),
  );

function bouncesButton(which) {
  const bounces = query({ ...which, event: 'bounced,bounced_later,expired', counted: true, limit: 1000 });
  return csvButton(`${which.campaign}-bounces`, allPages(`/api/v2/log/search?${bounces}`, 'events'), 'Export bounces');
}

function headline(whole, waiting, campaigns, lack) {
  if (lack) return `Progress is unknown. ${lack}.`;
  const done = `${number(whole - waiting)} of ${plural(whole, 'recipient')}`;
  if (campaigns.length && campaigns.every(c => c.state === 'cancelled')) return 'The campaign is cancelled.';
  if (campaigns.some(c => c.submitting)) return `${done} done so far.`;
  return `${Math.floor((100 * (whole - waiting)) / (whole || 1))}% of ${plural(whole, 'recipient')} done.`;
}

/* Not for one provider: it may be unknown when the mail is accepted. */
export async function campaignProgress(view) {
  if (!view.scope.campaign || view.has('provider')) return null;
  const which = { campaign: view.scope.campaign, tenant: view.scope.tenant };
  const [{ total: f }, wait, list] = await Promise.all([
    view.ask('stats', since(KEPT_S)),
    askWait(which),
    call(`/api/v2/campaigns?${query(which)}`),
  ]);
  const { campaigns } = list,
    lack = gap(list) || gap(wait);
  if (!f.accepted && !wait.messages && !campaigns.length && !lack) return null;
  /* The statistics are up to a minute behind the queue. */
  const sum = name => campaigns.reduce((n, c) => n + c[name], 0);
  const waiting = campaigns.length ? sum('recipients') : Math.max(f.accepted - finished(f), wait.messages),
    whole = Math.max(f.accepted, sum('accepted'), finished(f), waiting),
    unfinished = waiting > 0 || wait.messages > 0,
    done = headline(whole, waiting, campaigns, lack);
  const failed = f.bounced + f.expired,
    unsent = f.deleted + f.suppressed,
    queued = `${lack ? 'at least ' : ''}${number(waiting)} waiting`;
  const part = (kind, events, text) =>
    h('li', { class: kind }, view.link({ events, range: '13m', from: null, to: null }, text));
  return panel(
    'progress',
    'Progress',
    null,
    h('p', {}, h('b', {}, done), !unfinished && !lack && ' No recipient is waiting.'),
    mini(
      [
        ['d', f.delivered],
        ['p', failed],
        ['a', unsent],
        ['rest', waiting],
      ],
      whole,
      done,
    ),
    h(
      'ul',
      { class: 'key' },
      part('ok', 'delivered', `${number(f.delivered)} delivered`),
      part('bad', 'bounced,expired', `${number(failed)} failed`),
      part(null, 'deleted', `${number(unsent)} suppressed or deleted`),
      h(
        'li',
        { class: 'rest' },
        state.tenantOnly && !state.customer ? queued : h('a', { href: `#/messages?${query(view.scope)}` }, queued),
      ),
    ),
    unfinished && waitView(wait),
    campaigns.map(c => campaignPart(c, campaigns.length > 1)),
    h('div', { class: 'actions' }, bouncesButton(which)),
  );
}

/* The budget "other" is for the mail that has no provider. */
const providerOf = budget => (budget.for === 'other' ? '' : budget.for);
const seriesOf = (budget, sent) => sent.rows.find(r => r.key.provider === providerOf(budget))?.series;

/* A budget follows accepted mail, so it has a plan only from today on. */
function planned(budget, day, today) {
  return day < today ? null : budget.plan[budget.day - 1 + day - today - (budget.paused && day > today ? 1 : 0)];
}

function planChart(view, budget, sent) {
  const today = Math.floor((now() - budget.start) / DAY),
    provider = providerOf(budget),
    series = seriesOf(budget, sent);
  const times = Array.from({ length: Math.max(0, today) + 1 + DAYS_AHEAD }, (_, i) => budget.start + i * DAY);
  const bar = (events, colour) => ({
    label: events,
    events,
    colour,
    bar: true,
    values: times.map(t => series?.[events][sent.times.indexOf(t)] ?? null),
  });
  return chart(view, {
    title: `Per day, ${nameOf('provider', provider)}`,
    times,
    step: DAY,
    format: number,
    tick: compact,
    scope: { provider },
    series: [
      bar('delivered', 'ok'),
      bar('bounced', 'bad'),
      { label: 'plan', colour: 'in', dash: 'dashed', values: times.map((_, i) => planned(budget, i, today) ?? null) },
    ],
  });
}

function budgetState(b) {
  if (!b.day) return ['', 'not started'];
  if (b.paused) return ['bad', 'paused'];
  if (b.accepted < b.needed) return ['', `${number(b.needed - b.accepted)} more to grow`];
  return ['ok', 'grows tomorrow'];
}

function budgetRow(view, b, sent) {
  const series = seriesOf(b, sent),
    today = series ? series.delivered.at(-1) + series.bounced.at(-1) : 0,
    midnight = sent.times.at(-1);
  const provider = providerOf(b),
    [kind, word] = budgetState(b);
  return h(
    'tr',
    {},
    h(
      'td',
      { class: 'full' },
      view.link({ provider }, nameOf('provider', provider), { class: 'name' }),
      b.paused && note(b.paused),
    ),
    cell('Day', `${b.day} of ${b.plan.length}`),
    cell('Sent today', [
      view.link({ provider, events: 'delivered,bounced', during: `${midnight}-${midnight + DAY}` }, number(today)),
      ` of ${number(b.budget)}`,
    ]),
    cell('State', h('span', { class: `tag ${kind}` }, word)),
  );
}

export async function warmUp(view) {
  if (!view.scope.source || view.has('tenant') || view.has('class')) return null;
  const budgets = (await call('/api/v2/sources')).sources
    .filter(s => s.source === view.scope.source)
    .flatMap(s => s.warmup)
    .filter(b => b.plan && b.budget !== null && (!view.has('provider') || providerOf(b) === view.scope.provider));
  if (!budgets.length) return null;
  const sent = await view.ask('stats', {
    ...since(Math.min(KEPT_S, Math.max(DAY, now() - budgets[0].start))),
    group: 'provider',
    step: 'day',
  });
  const busiest = sent.rows.map(r => budgets.find(b => providerOf(b) === r.key.provider)).filter(Boolean);
  const shown = busiest.length ? [...new Set([...busiest, ...budgets.filter(b => b.used || b.paused)])] : budgets;
  return panel(
    'warm-up',
    'Warm-up against plan',
    null,
    h(
      'div',
      { class: 'plots' },
      planChart(view, shown[0], sent),
      table(
        'cards three',
        [['Provider'], ['Day', 'n'], ['Sent today', 'n'], ['State', 'n']],
        shown.map(b => budgetRow(view, b, sent)),
      ),
    ),
  );
}
