/* The deliverability page. The overview, and the page of a provider, tenant, campaign or source, differ only in their
 * filters. */
import { $, gap, h, open, plain, plural, Refused, replaceTable, state } from '../base.js';
import { whyUnknown } from '../search.js';
import { drawCharts } from './charts.js';
import { messagesBehind } from './events.js';
import { learnedLimits } from './limits.js';
import { backoffList, backoffsOf, bounceClasses, curves, findings, note, refusals, totals } from './panels.js';
import { campaignProgress, warmUp } from './progress.js';
import { campaignReaders } from './readers.js';
import { breakdown, heatMap } from './ranking.js';
import { DAY, DIMENSIONS, nameOf, OTHER, providerCalled, RANGES, View, when } from './view.js';

const BY_DAY_REFRESH_MS = 300000;
const NO_FILTERS = Object.fromEntries(Object.keys(DIMENSIONS).map(d => [d, null]));
const empty = (...content) => h('div', { class: 'panel' }, h('div', { class: 'empty' }, ...content));
let shown = { hash: null, view: new View(new URLSearchParams()) };

function titleOf({ scope }) {
  const mail =
    Object.entries(scope)
      .filter(([d]) => d !== 'provider')
      .map(entry => nameOf(...entry))
      .join(' · ') || 'All mail';
  return 'provider' in scope
    ? `${mail} ${scope.provider ? `at ${nameOf('provider', scope.provider)}` : 'elsewhere'}`
    : mail;
}

function askWhere(view) {
  const form = (changes, ...fields) =>
    h(
      'form',
      {
        class: 'act',
        onsubmit: e => {
          e.preventDefault();
          $('drawer').close();
          location.hash = view.url(changes(Object.fromEntries(new FormData(e.target))));
        },
      },
      fields,
      h('button', { class: 'main' }, 'Show'),
    );
  const input = (label, name, props) =>
    h('label', { class: 'wide' }, label, h('input', { name, required: true, ...props }));
  const day = (label, name) =>
    input(label, name, { type: 'date', min: '2000-01-01', max: new Date().toISOString().slice(0, 10) });
  const kinds = Object.entries(DIMENSIONS).filter(([d]) => d !== 'tenant' || !state.tenantOnly);
  open(
    'Go to',
    form(
      ({ kind, name }) => ({ ...NO_FILTERS, [kind]: kind === 'provider' ? providerCalled(name.trim()) : name.trim() }),
      h(
        'label',
        {},
        'Kind',
        h(
          'select',
          { name: 'kind' },
          kinds.map(([value, text]) => h('option', { value }, text)),
        ),
      ),
      input('Name', 'name', { maxlength: 255, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' }),
    ),
    form(
      values => {
        const days = Object.values(values).map(text => Date.parse(text) / 1000);
        return { range: null, from: Math.min(...days), to: Math.max(...days) + DAY };
      },
      day('First day (UTC)', 'first'),
      day('Last day (UTC)', 'last'),
    ),
  );
}

function heading(view, answer) {
  const chips = Object.entries(view.scope).map(([d, name]) =>
    h(
      'li',
      { class: 'chip' },
      `${DIMENSIONS[d]} `,
      h('b', {}, nameOf(d, name)),
      view.link({ [d]: null }, '×', { 'data-dest': `without ${d}`, 'aria-label': `Remove the filter ${d}` }),
    ),
  );
  return [
    answer?.behind &&
      h('p', { class: 'trouble origin' }, 'This node is not up to date: the latest figures are unknown.'),
    answer?.sample_data &&
      h(
        'p',
        { class: 'sample' },
        h('b', {}, 'Sample data.'),
        ' These figures are simulated. Only a few of them have messages behind them.',
      ),
    h(
      'div',
      { class: 'head title' },
      h('h1', { tabindex: -1, 'data-dest': 'title' }, titleOf(view)),
      answer && h('p', { class: 'read' }, `${when(answer.from)} to ${view.range ? 'now' : when(answer.to)}`),
      view.switcher(
        'Period',
        'range',
        Object.entries(RANGES).map(([name, [text]]) => [name, text]),
        view.range,
        {
          from: null,
          to: null,
          events: view.params.events,
          pattern: view.params.pattern,
          failure: view.params.failure,
        },
      ),
      h('button', { type: 'button', class: 'small', 'data-dest': 'go', onclick: () => askWhere(view) }, 'Go to…'),
    ),
    h(
      'ul',
      { class: 'chips' },
      chips.length > 0 && h('li', {}, view.link(NO_FILTERS, 'All mail', { class: 'name', 'data-dest': 'all' })),
      chips,
      view.params.events && h('li', {}, view.link({}, 'Show the figures', { class: 'name' })),
    ),
  ];
}

/* A refused query costs its own panel only. */
const guarded = promise =>
  promise.catch(e => {
    if (e instanceof Refused) return empty(e.message);
    throw e;
  });

async function whyEmpty(view, answer) {
  if (answer.behind) return 'No such mail is known so far.';
  if (gap(answer)) return `The figures are unknown. ${gap(answer)}.`;
  return (
    (await whyUnknown(view.scope)) || 'No such mail was counted in this period. New mail appears here within a minute.'
  );
}

async function figures(view, answer) {
  if (!Object.values(answer.total).some(n => Number.isInteger(n) && n > 0)) {
    return [
      ...(await Promise.all([campaignProgress(view), warmUp(view), learnedLimits(view)].map(guarded))),
      empty(
        h('p', {}, await whyEmpty(view, answer)),
        answer.bounded && h('p', {}, `The mail of a small sender may be summed as ${OTHER}.`),
      ),
    ];
  }
  const filtered = Object.keys(view.scope).length > 0 || state.tenantOnly;
  const tables = ['provider', 'tenant', 'campaign', 'source', 'domain', 'class'].filter(
    d => view.splitsBy(d) && (d !== 'domain' || view.has('tenant')),
  );
  const leading = view.has('provider') && tables[0] === 'tenant';
  const [backoffs, progress, readers, plan, limits, heat, replies, ...lists] = await Promise.all([
    backoffsOf(view),
    ...[
      campaignProgress(view),
      campaignReaders(view, answer.total),
      warmUp(view),
      learnedLimits(view),
      heatMap(view),
      refusals(view),
      ...tables.map((d, i) => breakdown(view, d, leading && i === 0)),
    ].map(guarded),
  ]);
  /* Somewhere a back-off is nearly always in force: on the overview they would cover the charts. */
  const plots = curves(view, answer, filtered ? backoffs : []);
  return [
    totals(view, answer),
    findings(view, answer),
    progress,
    readers,
    plan,
    heat,
    leading && lists.shift(),
    plots,
    limits,
    replies,
    h('div', { class: 'columns' }, lists, bounceClasses(view, answer.total), backoffList(view, backoffs)),
    answer.missed_events > 0 &&
      note(
        `${plural(answer.missed_events, 'event')} left the event log uncounted, so figures may be too low. ` +
          `Raise events.size.`,
      ),
    answer.bounded &&
      note(
        `The statistics have a size limit. In this period, ` +
          `the mail of some small senders is summed as ${OTHER}: "all others" includes it, and their own pages do not.`,
      ),
  ];
}

async function content(view) {
  try {
    const answer = await view.ask('stats', { step: view.step, ...(view.params.events && NO_FILTERS) });
    return [
      ...heading(view, answer),
      ...(view.params.events ? [await messagesBehind(view, answer)] : await figures(view, answer)),
    ];
  } catch (e) {
    if (e.status === 409 && state.tenantOnly) return [empty(h('h1', { tabindex: -1 }, 'Statistics are off'))];
    if (e.status === 409)
      return [
        empty(
          h('h1', { tabindex: -1 }, 'Statistics are off'),
          h('p', {}, 'To see how each provider treats your mail, add this to the configuration and reload it:'),
          h('code', {}, 'statistics: {enabled: true}'),
        ),
      ];
    if (e.status === 400 || e.status === 403) return [...heading(view), empty(e.message)];
    throw e;
  }
}

export async function deliverability(params) {
  const hash = location.hash,
    view = new View(params),
    box = $('figures'),
    changes = state.changes,
    again = hash === shown.hash && changes === shown.changes;
  box.setAttribute('aria-busy', !again);
  /* Drawing anew would lose the reader's place in a list or a chart, or the text that is selected. */
  if (again && (view.params.events || box.querySelector('canvas:focus') || !getSelection().isCollapsed)) return;
  if (again && view.step === 'day' && Date.now() - shown.at < BY_DAY_REFRESH_MS) return;
  const page = h('div', {}, await content(view));
  if (hash !== location.hash) return;
  const sideways = box.querySelector('.sideways')?.scrollLeft ?? 0,
    top = scrollY;
  const moved =
    shown.hash !== null && (titleOf(view) !== titleOf(shown.view) || view.params.events !== shown.view.params.events);
  replaceTable(box, page);
  box.removeAttribute('aria-busy');
  drawCharts();
  if (moved) box.querySelector('h1').focus();
  else box.querySelector('.sideways')?.scrollTo(sideways, 0);
  scrollTo(0, moved ? 0 : top);
  document.title = `${plain(titleOf(view))} – Deliverability – Postrider`;
  shown = { hash, view, changes, at: Date.now() };
}

addEventListener(
  'hashchange',
  () => {
    shown.hash &&= '';
  },
  { capture: true },
); /* coming back from another page draws anew */
