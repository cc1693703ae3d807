/* Who does the harm: the heat map and the tables by tenant, source and so on. The server picks those with the most
 * failures, and the page ranks them by how far they are above the normal rate. */
import { h, number, table } from '../base.js';
import { compact } from './charts.js';
import { cell, figuresButton, note, panel } from './panels.js';
import {
  attempts,
  count,
  excess,
  FEW,
  headline,
  MARKS,
  RATES,
  share,
  standing,
  sum,
  unreported,
  worstFirst,
} from './rates.js';
import { DIMENSIONS, nameOf, OTHER } from './view.js';

const CANDIDATES = 100,
  ROWS = 12,
  COLUMNS = 10;
const TABLE_CANDIDATES = 1000,
  TABLE_ROWS = 8,
  LONG_TABLE_ROWS = 100,
  CSV_ROWS = 20000;
const plural = dimension => (dimension === 'class' ? 'Classes' : `${DIMENSIONS[dimension]}s`);
const chosenRate = view => view.choice('rate', Object.keys(RATES));
const sortBy = rate => (rate === RATES.deferred ? 'deferred,held_back' : rate.events);
const rateSwitch = view =>
  view.switcher(
    'Rate',
    'rate',
    Object.entries(RATES).map(([name, r]) => [name, r.title]),
    chosenRate(view),
  );

/* The rows or columns of the heat map. The last one may be the sum of the rest. */
function lines(cells, dimension, rate, most) {
  const byName = new Map(cells.map(c => [c.key[dimension], []]));
  for (const c of cells) byName.get(c.key[dimension]).push(c);
  const line = (name, own) => ({
    key: { [dimension]: name },
    title: name === OTHER ? 'all others' : nameOf(dimension, name),
    cells: new Set(own),
    total: sum(own.map(c => c.total)),
    harm: own.reduce((n, c) => n + excess(rate, c.total), 0),
  });
  const [shown, rest] = worstFirst(
    [...byName].map(entry => line(...entry)),
    most,
  );
  if (dimension === 'provider')
    shown.sort((a, b) => !a.key.provider - !b.key.provider || attempts(b.total) - attempts(a.total));
  return rest.length
    ? [
        ...shown,
        line(
          OTHER,
          rest.flatMap(l => [...l.cells]),
        ),
      ]
    : shown;
}

function heatCell(view, rate, row, column) {
  const f = sum([...column.cells].filter(c => row.cells.has(c)).map(c => c.total)),
    key = { ...row.key, ...column.key };
  const waiting = rate === RATES.deferred && f.waiting > 0,
    kind = standing(rate, f);
  if (!rate.whole(f) && !count(rate, f) && !waiting) return h('td', { class: 'void' }, 'no mail');
  if (unreported(rate, f)) return h('td', { class: 'void' }, 'not reported');
  const unsure = kind === 'normal' && (!rate.whole(f) || share(rate, f) >= rate.raised);
  return h(
    'td',
    { class: unsure ? 'few' : kind },
    view.link(key, headline(rate, f), { class: 'share', title: `${row.title} at ${column.title}` }),
    view.link(
      { ...key, events: rate.events },
      [compact(count(rate, f)), h('span', {}, ` of ${compact(rate.whole(f))}`)],
      { class: 'count', title: 'Show these messages' },
    ),
    waiting &&
      f.waiting - f.held_back >= FEW &&
      h('div', {}, h('span', { class: 'count' }, `${compact(f.waiting)} waiting`)),
  );
}

function moveByArrows(e) {
  const [down, right] = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] }[e.key] || [];
  if (down === undefined || e.altKey) return;
  e.preventDefault();
  let at = e.target.closest('td, th');
  do at = e.currentTarget.rows[at.parentElement.rowIndex + down]?.cells[at.cellIndex + right];
  while (at && !at.querySelector('a'));
  at?.querySelector('a').focus();
}

export async function heatMap(view) {
  const choices = ['tenant', 'campaign', 'source', 'domain'].filter(
    d => view.splitsBy(d) && (view.has('tenant') || d === 'tenant' || d === 'source'),
  );
  if (view.has('provider') || !choices.length) return null;
  const by = view.choice('by', choices),
    rate = RATES[chosenRate(view)],
    asked = { group: `${by},provider`, sort: sortBy(rate), top: CANDIDATES };
  const cells = (await view.ask('stats', asked)).rows,
    rows = lines(cells, by, rate, ROWS),
    columns = lines(cells, 'provider', rate, COLUMNS);
  if (!rows.length) return null;
  const head = (line, scope) =>
    h('th', { scope }, view.link(line.key, line.title, { class: 'name', title: line.title }));
  const from = l => h('li', { class: l }, `${MARKS[l]} ${l}: from ${100 * rate[l]}%`);
  return panel(
    'heat',
    `${rate.name} by provider`,
    [
      rateSwitch(view),
      choices.length > 1 &&
        view.switcher(
          'Rows',
          'by',
          choices.map(d => [d, plural(d)]),
          by,
        ),
      figuresButton(view, `${by}-by-provider`, asked),
    ],
    h(
      'div',
      { class: 'sideways' },
      h(
        'table',
        { class: 'heat', onkeydown: moveByArrows },
        h(
          'thead',
          {},
          h(
            'tr',
            {},
            h('th', { scope: 'col' }, 'Worst first'),
            columns.map(c => head(c, 'col')),
          ),
        ),
        h(
          'tbody',
          {},
          rows.map(row =>
            h(
              'tr',
              {},
              head(row, 'row'),
              columns.map(c => heatCell(view, rate, row, c)),
            ),
          ),
        ),
      ),
    ),
    h(
      'ul',
      { class: 'key' },
      h('li', { class: 'normal' }, 'normal'),
      from('raised'),
      from('high'),
      h('li', { class: 'few' }, 'too little data'),
      h('li', { class: 'hint' }, 'Click a rate for its charts, or a count for its messages.'),
    ),
  );
}

/* leading: it stands in for the heat map, so it chooses the rate. */
export async function breakdown(view, by, leading) {
  /* Two tenants may give their campaigns the same name. */
  const group = by === 'campaign' && !view.has('tenant') ? 'tenant,campaign' : by,
    rate = RATES[chosenRate(view)],
    rates = Object.values(RATES);
  const answer = await view.ask('stats', { group, sort: sortBy(rate), limit: TABLE_CANDIDATES });
  const [shown, rest] = worstFirst(
    answer.rows.map(r => ({ ...r, harm: excess(rate, r.total) })),
    view.params.all === by ? LONG_TABLE_ROWS : TABLE_ROWS,
  );
  if (!rest.length && !shown.some(r => r.key[by])) return null;
  const row = (key, f, title) =>
    h(
      'tr',
      {},
      h('td', { class: 'full' }, title),
      cell('Delivered', view.link(key && { ...key, events: 'delivered' }, number(f.delivered))),
      rates.map(r => cell(r.title, view.link(key && { ...key, events: r.events }, headline(r, f)))),
    );
  const more = shown.length === TABLE_ROWS && view.params.all !== by;
  return panel(
    `by-${by}`,
    plural(by),
    [leading && rateSwitch(view), figuresButton(view, `by-${by}`, { group, sort: sortBy(rate), limit: CSV_ROWS })],
    table(
      'cards four',
      [[`Worst first, by ${rate.title.toLowerCase()}`], ['Delivered', 'n'], ...rates.map(r => [r.title, 'n'])],
      [
        ...shown.map(r =>
          row(r.key, r.total, [
            view.link(r.key, nameOf(by, r.key[by]), { class: 'name', 'data-dest': JSON.stringify(r.key) }),
            group !== by && note(r.key.tenant),
          ]),
        ),
        rest.length > 0 &&
          row(
            null,
            sum(rest.map(r => r.total)),
            view.link(more && { all: by }, 'all others', { class: more && 'name' }),
          ),
      ],
      false,
    ),
  );
}
