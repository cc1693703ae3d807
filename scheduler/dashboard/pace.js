/* How fast a destination's mail leaves, and the limits that have been learned for its sources. */
import { ago, h, number, plural, table } from './base.js';

const BOUNDS = {
  none: '',
  suspended: 'suspension',
  backoff: 'back-off',
  connections: 'connection ceiling',
  rate: 'rate limit',
  learning: 'ramp-up',
  learned_connections: 'learned connection limit',
  learned_network: 'learned limit for all sources',
  learned_rate: 'learned rate limit',
};
const KINDS = [
  ['connections', 'connection', ''],
  ['network_connections', 'connection', ' from all sources'],
  ['messages_per_connection', 'message', ' per connection'],
  ['per_hour', 'message', '/h'],
];
const boundOf = o => BOUNDS[o.bound] ?? o.bound;
export const FIRST_SOURCES = 8;

export function paceFacts(d) {
  return [d.done_in_ms && ['Throughput', `${plural(d.per_hour, 'message')}/h`], ['Bottleneck', boundOf(d)]];
}

function sourceRow(s) {
  const learned = KINDS.filter(([key]) => s.learned[key])
    .map(([key, unit, of]) => plural(s.learned[key], unit) + of)
    .join(', ');
  return h(
    'tr',
    {},
    h(
      'td',
      { class: 'full' },
      h('b', {}, s.source || '(default)'),
      `: ${learned || 'no limit found'}`,
      Object.values(s.evidence_by_limit ?? {}).map(e => h('p', { class: 'why' }, `${ago(e.at_ms)}: ${e.text}`)),
    ),
    h('td', { class: 'n short', 'data-head': 'Connections' }, `${s.connections} of ${s.window}`),
    h('td', { class: 'n short', 'data-head': 'Messages/h' }, number(s.per_hour)),
    h('td', { class: 'n', 'data-head': 'Bottleneck' }, boundOf(s) || '–'),
  );
}

export const sourceTable = (sources, all = sources) =>
  table(
    'cards',
    [['Source and learned limits'], ['Connections', 'n'], ['Messages/h', 'n'], ['Bottleneck', 'n']],
    sources.map(sourceRow),
    () => all,
  );

export function sourcesOf({ sources = [] }) {
  const rest = sources.slice(FIRST_SOURCES);
  return (
    sources.length > 0 && [
      h('h3', {}, 'Sources'),
      sourceTable(sources.slice(0, FIRST_SOURCES), sources),
      rest.length > 0 &&
        h('details', {}, h('summary', {}, plural(rest.length, 'more source')), sourceTable(rest, sources)),
    ]
  );
}
