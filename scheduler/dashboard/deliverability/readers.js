/* Who has opened a campaign's mail and clicked its links. */
import { h, number, table } from '../base.js';
import { allPages, csvButton } from '../csv.js';
import { cell, note, panel } from './panels.js';
import { nameOf, query } from './view.js';

const SHOWN = 10;
const part = (n, whole) => (whole ? `${number(n)} (${((100 * n) / whole).toFixed(1)}%)` : number(n));

function ranking(by, title, { rows }, delivered) {
  const figures = by === 'link' ? ['clicked'] : ['opened', 'clicked'];
  const head = name => name[0].toUpperCase() + name.slice(1);
  const row = ({ key, total }) =>
    h(
      'tr',
      {},
      h('td', { class: 'full' }, by === 'provider' ? nameOf(by, key[by]) : key[by]),
      figures.map(name => cell(head(name), part(total[name], total.delivered || delivered))),
    );
  const active = rows.filter(r => r.total.opened + r.total.clicked > 0);
  return (
    active.length > 0 && table('cards three', [[title], ...figures.map(name => [head(name), 'n'])], active.map(row))
  );
}

/* The newest event comes first. */
function activeReaders(events) {
  const seen = new Map();
  for (const e of events)
    if (!e.machine && !e.recipient.startsWith('*') && !seen.has(e.recipient)) seen.set(e.recipient, e.time);
  return [...seen].map(([email, last_seen]) => ({ email, last_seen }));
}

export async function campaignReaders(view, total) {
  if (!view.scope.campaign || view.has('provider') || !(total.opened_with_machines + total.clicked_with_machines))
    return null;
  const groups = { provider: 'Provider', tag: 'Tag', link: 'Link' };
  const tables = Object.entries(groups).map(async ([by, title]) => {
    const answer = await view.ask('stats', { group: by, sort: 'clicked,opened', limit: SHOWN });
    return ranking(by, title, answer, total.delivered);
  });
  const { campaign, tenant } = view.scope,
    search = `/api/v2/log/search?${query({ campaign, tenant, event: 'opened,clicked', limit: 1000 })}`;
  return panel(
    'readers',
    'Readers',
    csvButton(`${campaign}-readers`, allPages(search, 'events', activeReaders), 'Export active readers'),
    h(
      'p',
      {},
      h('b', {}, `${part(total.opened, total.delivered)} opened, ${part(total.clicked, total.delivered)} clicked.`),
    ),
    note(
      `With scanners and prefetchers: ${number(total.opened_with_machines)} and ${number(total.clicked_with_machines)}.`,
    ),
    h('div', { class: 'rankings' }, await Promise.all(tables)),
  );
}
