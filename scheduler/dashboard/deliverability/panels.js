/* What every deliverability page shows: totals, curves, refusals and back-offs. */
import { amount, call, gap, h, mini, number, span, table } from '../base.js';
import { allPages, csvButton } from '../csv.js';
import { chart, compact } from './charts.js';
import {
  count,
  headline,
  heldBack,
  level,
  marked,
  percent,
  periods,
  RATES,
  rise,
  share,
  standing,
  unreported,
} from './rates.js';
import { DAY, DIMENSIONS, HOUR, nameOf, now, OTHER, when } from './view.js';

export const panel = (id, title, tools, ...content) =>
  h('div', { class: 'panel', id }, h('div', { class: 'head' }, h('h2', {}, title), tools), ...content);
export const note = (...text) => h('p', { class: 'why' }, ...text);
export const cell = (head, content) => h('td', { class: 'n short', 'data-head': head }, content);
export const words = name => name.replaceAll('_', ' ');
const COUNTED_WITHIN_S = 20;
const large = n => (n < 1e8 ? number(n) : compact(n));
const delay = ms => (ms === null ? '–' : amount(ms).join('\u00a0'));

export const figuresButton = (view, name, more) =>
  csvButton(name, async () => {
    const answer = await view.ask('stats'); /* the file has no place to say what it lacks */
    const lack = gap(answer) || (answer.behind && 'This node is not up to date');
    if (lack) throw new Error(`${lack}, so the figures would be too low. Try again later.`);
    return call(view.path('stats', { ...more, format: 'csv' }));
  });

export function totals(view, answer) {
  const f = answer.total;
  const tile = (name, events, figure, below, kind) =>
    h(
      'div',
      { class: kind },
      h('dt', {}, name),
      h('dd', {}, view.link({ events }, figure, { 'data-dest': name })),
      h('dd', { class: 'note' }, h('small', {}, below)),
    );
  const also = event => view.link({ events: event }, `${number(f[event])} ${event}`);
  return h(
    'dl',
    { class: 'strip', id: 'totals' },
    /* Mail has no source yet when it is accepted. */
    view.has('source')
      ? tile('Attempts', 'delivered,deferred,bounced', large(RATES.deferred.whole(f)), also('expired'))
      : tile('Accepted', 'accepted', large(f.accepted), [
          view.link({ events: 'deleted' }, `${number(f.suppressed + f.deleted)} dropped`, {
            title: `${number(f.suppressed)} suppressed, ${number(f.deleted)} deleted`,
          }),
          ', ',
          also('expired'),
        ]),
    tile('Delivered', 'delivered', large(f.delivered), also('unsubscribed')),
    (view.range || f.waiting > 0) &&
      h(
        'div',
        { id: 'waiting', class: heldBack(RATES.deferred, f) > 0 && standing(RATES.deferred, f) },
        h('dt', {}, 'Waiting now'),
        h('dd', {}, answer.behind || gap(answer) ? 'Unknown' : large(f.waiting)),
        h(
          'dd',
          { class: 'note' },
          h('small', {}, heldBack(RATES.deferred, f) ? headline(RATES.deferred, f) : `${f.held_back} held back`),
        ),
      ),
    Object.values(RATES).map(r =>
      tile(
        r.name,
        r.events,
        marked(r, f),
        unreported(r, f)
          ? 'not reported by this provider'
          : `${number(count(r, f))} of ${compact(r.whole(f))} ${r.unit}`,
        level(r, f),
      ),
    ),
    tile(
      'Time to delivery',
      'delivered',
      [delay(f.p50_ms), h('small', {}, ' median')],
      `p95 ${delay(f.p95_ms)}, p99 ${delay(f.p99_ms)}`,
    ),
  );
}

export function findings(view, answer) {
  const points = periods(answer),
    at = s => h('b', {}, when(s, answer.step_s));
  const items = Object.values(RATES)
    .map(rate => {
      const r = rise(rate, points);
      return (
        r &&
        h(
          'li',
          {},
          `${rate.name} `,
          view.link({ events: rate.events, during: `${r.from}-${r.to ?? answer.to}` }, marked(rate, r.during)),
          r.to ? [' from ', at(r.from), ' to ', at(r.to)] : [' since ', at(r.from)],
          `, up from ${percent(rate, r.before)}.`,
        )
      );
    })
    .filter(Boolean);
  return items.length > 0 && h('ul', { class: 'panel findings', id: 'findings' }, items);
}

/* Times to delivery reach from milliseconds to days. */
function delayAxis(series) {
  const marks = [0.001, 0.1, 1, 10, 60, 600, HOUR, 6 * HOUR, DAY, 7 * DAY].map(s => s * 1000),
    values = [...series.p50_ms, ...series.p99_ms].filter(v => v !== null);
  const min = marks.findLast(m => m <= Math.min(1000, ...values)) ?? 1,
    max = marks.find(m => m > Math.max(1000, ...values));
  return {
    type: 'logarithmic',
    stacked: false,
    min,
    max,
    ticks: { callback: delay, autoSkipPadding: 0 },
    afterBuildTicks(axis) {
      axis.ticks = marks.filter(m => m >= axis.min && m <= axis.max).map(value => ({ value }));
    },
  };
}

export function curves(view, answer, bands) {
  const { series } = answer.rows[0],
    points = periods(answer);
  const plot = (title, spec) => chart(view, { title, times: answer.times, step: answer.step_s, bands, ...spec });
  const bar = (events, colour) => ({ label: events, events, colour, values: series[events], bar: true });
  const line = (rate, colour, dash) => ({
    label: rate.title.toLowerCase(),
    events: rate.events,
    colour,
    dash,
    values: points.map(p => share(rate, p)),
  });
  const percentile = (label, dash) => ({
    label,
    events: 'delivered',
    colour: 'in',
    dash,
    values: series[`${label}_ms`],
  });
  const format = value => `${Number((100 * value).toPrecision(2))}%`,
    complaints = RATES.complained;
  return panel(
    'curves',
    'Over time',
    figuresButton(view, `by-${view.step}`, { step: view.step }),
    h(
      'div',
      { class: 'plots' },
      plot(`Attempts per ${answer.step}`, {
        series: [bar('delivered', 'ok'), bar('deferred', 'late'), bar('bounced', 'bad')],
        format: number,
        tick: compact,
        least: 4,
      }),
      plot('Deferral and bounce rate', {
        series: [line(RATES.deferred, 'late'), line(RATES.bounced, 'bad', 'dashed')],
        format,
        least: 0.04,
      }),
      plot('Time to delivery', {
        series: [percentile('p50'), percentile('p95', 'dashed'), percentile('p99', 'dotted')],
        format: delay,
        axis: delayAxis(series),
      }),
      !unreported(complaints, answer.total) &&
        plot('Complaint rate', {
          series: [line(complaints, 'bad')],
          format,
          least: 0.004,
          limits: [complaints.raised, complaints.high],
        }),
    ),
  );
}

export async function refusals(view) {
  if (view.has('domain') || view.has('class')) return null;
  const list = (await view.ask('stats/refusals', { limit: 8 })).refusals;
  const rows = list.map(r => {
    const link = (events, content, props) =>
      view.link({ provider: r.provider, pattern: r.text, events }, content, props);
    return h(
      'tr',
      {},
      h(
        'td',
        { class: 'full' },
        link('deferred,bounced,bounced_later', r.text === OTHER ? 'Rarer replies' : r.text || '(no reply)', {
          class: 'reply',
        }),
        !view.has('provider') && [' ', h('span', { class: 'tag in' }, nameOf('provider', r.provider))],
        ' ',
        h('span', { class: 'tag' }, words(r.failure)),
      ),
      cell('Deferred', r.deferred ? link('deferred', number(r.deferred)) : '–'),
      cell('Bounced', r.bounced ? link(RATES.bounced.events, number(r.bounced)) : '–'),
      cell('First', when(r.first)),
      cell('Last', when(r.last)),
    );
  });
  return panel(
    'refusals',
    view.scope.provider ? `What ${nameOf('provider', view.scope.provider)} says` : 'Most frequent refusals',
    null,
    rows.length
      ? table(
          'cards',
          [['Reply, without addresses and IDs'], ...['Deferred', 'Bounced', 'First', 'Last'].map(head => [head, 'n'])],
          rows,
          allPages(view.path('stats/refusals', { limit: 20000 }), 'refusals'),
        )
      : h('p', { class: 'empty' }, 'No mail was refused in this period.'),
  );
}

export function bounceClasses(view, f) {
  const classes = Object.entries(f.bounces)
    .filter(([, n]) => n > 0)
    .sort((a, b) => b[1] - a[1]);
  return (
    classes.length > 0 &&
    panel(
      'bounce-classes',
      'Bounces by class',
      null,
      table(
        'parts',
        [['Class'], ['Share'], ['Bounces', 'n']],
        classes.map(([failure, n]) =>
          h(
            'tr',
            {},
            h('td', {}, words(failure)),
            h('td', {}, mini([['p', n]], count(RATES.bounced, f), percent(RATES.bounced, n / count(RATES.bounced, f)))),
            cell('Bounces', view.link({ events: RATES.bounced.events, failure }, number(n))),
          ),
        ),
      ),
    )
  );
}

export const backoffsOf = async view => (await view.ask('stats/backoffs', { class: null })).backoffs;

export function backoffList(view, backoffs) {
  const latest = [...backoffs].sort((a, b) => b.from - a.from).slice(0, 4);
  return (
    latest.length > 0 &&
    panel(
      'backoffs',
      'Back-offs',
      backoffs.length > latest.length &&
        h('p', { class: 'read' }, `the latest ${latest.length} of ${number(backoffs.length)}`),
      table(
        'cards',
        [['Scope and reason'], ['Started', 'n']],
        latest.map(b => {
          const scope = Object.keys(DIMENSIONS)
            .filter(d => b[d])
            .map(d => [d, b[d]]);
          const refused = {
            ...Object.fromEntries(scope),
            events: 'deferred,bounced',
            during: `${b.from - 60}-${b.to}`,
          };
          return h(
            'tr',
            {},
            h('td', { class: 'full' }, scope.map(([d, name]) => `${d} ${nameOf(d, name)}`).join(', '), note(b.reason)),
            cell('Started', [
              view.link(refused, when(b.from)),
              note(
                b.to > now() - COUNTED_WITHIN_S
                  ? h('span', { class: 'tag late' }, 'in force')
                  : `for ${span((b.to - b.from) * 1000)}`,
              ),
            ]),
          );
        }),
        () => backoffs,
      ),
    )
  );
}
