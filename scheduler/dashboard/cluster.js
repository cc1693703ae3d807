/* Who takes part, where mail leaves from, the configuration; the inbox of the trial sink. */
import { $, attempt, bytes, call, h, may, moment, number, open, plural, replaceTable, some, span, state, table } from './base.js';
import { allPages, csvButton, Partial } from './csv.js';

/* Of more shards than these, the table has only those that are not at rest. */
const SHARDS_SHOWN = 24;

const nodeName = (name, member) => [h('b', {}, name), member?.leaving ? ' (leaving)' : member?.drained ? ' (drained)' : '', member?.zone ? h('p', { class: 'why' }, `zone ${member.zone}`) : null];

function nodeRow(v, member) {
  const led = v.shards.filter(x => x.leader);
  return h('tr', {}, h('td', { class: 'full' }, nodeName(v.node, member)), h('td', { 'data-head': 'State' }, h('span', { class: `tag ${v.ready ? 'ok' : 'bad'}` }, v.ready ? 'ready' : 'not ready')),
    h('td', { 'data-head': 'Leads' }, led.length ? h('span', { class: 'shards' }, led.map(x => h('span', { class: 'tag in', title: `${number(x.messages)} messages` }, `shard ${x.shard}`))) : 'nothing'),
    h('td', { class: 'n', 'data-head': 'Replicas' }, v.shards.length),
    h('td', { class: 'n', 'data-head': 'Free disk' }, bytes(v.free_bytes), member?.nearly_full ? h('p', { class: 'why' }, 'nearly full') : null), h('td', { 'data-head': 'Version' }, v.version));
}

/* A member that does not answer, or one that waits to be taken in. */
const otherRow = (member, kind, word, why) => h('tr', {}, h('td', { class: 'full' }, nodeName(member.name, member), h('p', { class: 'why' }, why)),
  h('td', { 'data-head': 'State' }, h('span', { class: `tag ${kind}` }, word)), h('td', { 'data-head': 'Leads' }, '–'), h('td', { class: 'n', 'data-head': 'Replicas' }, member.replicas ?? '–'),
  h('td', { class: 'n', 'data-head': 'Free disk' }, '–'), h('td', { 'data-head': 'Version' }, '–'));

function nodeRows(status, cluster) {
  const heard = new Map(status.nodes.map(s => [s.node, s]));
  const members = new Map((cluster ? cluster.members : []).map(m => [m.name, m])), names = [...new Set([...members.keys(), ...heard.keys()])];
  return [...names.map(n => heard.has(n) ? nodeRow(heard.get(n), members.get(n))
    : otherRow(members.get(n), 'bad', 'no answer', "Check that it is running, and read its log. Mail keeps flowing while a majority of each shard's replicas is up.")),
  ...(cluster ? cluster.pending : []).map(m => otherRow(m, 'late', 'asks to join', h('span', {}, 'To admit it: ', h('code', {}, `postrider member add ${m.name}`))))];
}

const panel = (title, read, ...content) => h('div', { class: 'panel' }, h('div', { class: 'head' }, h('h2', {}, title), read ? h('p', { class: 'read' }, read) : null), ...content);

/* May one be stopped? */
function advice(cluster) {
  if (!cluster || cluster.members.length < 2) return 'One scheduler holds the queue. Three tolerate one failure: see docs/start/cluster.md.';
  const replicas = cluster.shards.flatMap(s => s.replicas);
  const late = [...new Set(replicas.filter(r => r.state === 'behind' || r.state === 'silent').map(r => r.name))];
  if (late.length) return `${some(late)} lagging or unreachable: do not stop another node.`;
  if (!cluster.ready) return 'A shard has no leader: wait before you stop a node.';
  return cluster.shards.every(s => s.current >= Math.max(s.wanted, 3)) ? 'All nodes are up to date: you can stop any one of them.' : 'Before you stop a node: postrider wait quorum-plus-one';
}

const isShort = s => s.current !== null && s.current < s.wanted;
const COPY_KINDS = { current: 'ok', behind: 'late', silent: 'bad', adding: 'in', going: 'in', unknown: '' };

function shardRow(s) {
  const copy = r => h('span', { class: `tag ${COPY_KINDS[r.state]}` }, r.state === 'current' || r.state === 'unknown' ? r.name : `${r.name}: ${r.state}`);
  return h('tr', {}, h('td', { class: 'full' }, h('b', {}, `shard ${s.shard}`), s.life === 'closed' ? ' (closed)' : ''),
    h('td', { 'data-head': 'Leader' }, s.leader || h('span', { class: 'tag bad' }, 'none')),
    h('td', { class: 'n', 'data-head': 'Messages' }, s.leader ? number(s.messages) : '–'),
    h('td', { class: 'n', 'data-head': 'Copies' }, h('span', { class: isShort(s) ? 'tag bad' : null }, `${s.current ?? '?'} of ${s.wanted}`)),
    h('td', { class: 'full' }, h('span', { class: 'shards' }, s.replicas.map(copy))));
}

function shardPanel(cluster) {
  if (!cluster?.shards.length) return null;
  const kinds = [[s => !s.leader, 'without a leader'], [isShort, 'with too few copies'], [s => s.moving, 'moving']];
  const amiss = kinds.map(([is, words]) => [cluster.shards.filter(is).length, words]).filter(([n]) => n > 0).map(([n, words]) => `${n} ${words}`);
  const shown = cluster.shards.filter(s => cluster.shards.length <= SHARDS_SHOWN || kinds.some(([is]) => is(s)));
  return panel('Shards', `${plural(cluster.shards.length, 'shard')}: ${amiss.join(', ') || 'each has a leader, and none is moving'}.`,
    shown.length ? table('cards', [['Shard'], ['Leader'], ['Messages', 'n'], ['Copies', 'n'], ['Replicas']], shown.map(shardRow), () => cluster.shards) : csvButton('shards', () => cluster.shards),
    shown.length < cluster.shards.length ? h('p', { class: 'why' }, 'To list all shards: ', h('code', {}, 'postrider cluster status -o wide')) : null);
}

function peerTable({ peers }) {
  if (!peers.length) return h('p', { class: 'empty' }, 'None is connected.');
  return table('cards', [['Role'], ['Node'], ['Thread', 'n'], ['Last seen', 'n']], peers.map(p => h('tr', {},
    h('td', { 'data-head': 'Role' }, p.role), h('td', { 'data-head': 'Node' }, p.node),
    h('td', { class: 'n', 'data-head': 'Thread' }, p.lane), h('td', { class: 'n', 'data-head': 'Last seen' }, `${span(p.last_seen_ms)} ago`))));
}

function sourceRow(s) {
  const state = s.state === 'ok' && s.failure ? 'failing' : s.state;
  const kind = { ok: 'ok', suspended: 'in' }[state] || 'bad', word = { ok: 'usable' }[state] || state;
  const addresses = [s.via && `relay ${s.via}`, s.ipv4, s.ipv6, s.proxy && `via ${s.proxy}`].filter(Boolean).join(', ');
  const budgets = s.warmup.filter(w => w.budget !== null);
  const budget = w => `${w.cap ? 'Daily cap' : `Day ${w.day} for ${w.for}`}: ${number(w.used)} of ${number(w.budget)} messages${w.reserve ? `; the last ${number(w.reserve)} are not for bulk mail` : ''}${w.paused ? `; no increase tomorrow: ${w.paused}` : ''}`;
  return h('tr', {}, h('td', { class: 'full' }, h('b', {}, s.source), h('p', { class: 'why' }, [addresses, s.ehlo].filter(Boolean).join(', as ')), budgets.map(w => h('p', { class: 'why' }, budget(w)))),
    h('td', { 'data-head': 'Pools' }, s.pools.map(p => p.name).join(', ') || 'none'), h('td', { class: 'n', 'data-head': 'Deliverers' }, s.deliverers.length),
    h('td', { class: 'n', 'data-head': 'Connections' }, number(s.connections)), h('td', { class: 'n', 'data-head': 'Waiting' }, number(s.waiting)),
    h('td', { 'data-head': 'State' }, h('span', { class: `tag ${kind}` }, word)));
}

function sourcePanel({ sources: list }) {
  return list.length ? panel('Sources', 'Outbound IP addresses',
    table('cards', [['Source'], ['Pools'], ['Deliverers', 'n'], ['Connections', 'n'], ['Waiting', 'n'], ['State']], list.map(sourceRow))) : null;
}

const changed = c => h('li', {}, h('code', {}, c.path), `: ${c.old ?? 'none'} → ${c.new ?? 'none'}${c.effect === 'restart' ? ', after a restart' : ''}`);

/* The file is read where each scheduler runs; a page cannot write it. */
async function reload(reason) {
  const { nodes } = await call('/api/v2/config', { reason });
  return nodes.map(v => h('div', {}, h('h3', {}, v.node),
    v.ok ? v.changes && v.changes.length ? h('ul', {}, v.changes.map(changed)) : h('p', {}, 'Nothing has changed.')
      : h('p', { class: 'fact' }, `${v.file} has errors; the previous configuration stays in effect.`),
    v.messages.length ? h('ul', {}, v.messages.map(m => h('li', {}, `${m.severity === 'error' ? 'Error' : 'Warning'}${m.line ? `, line ${m.line}` : ''}: ${m.message}`))) : null));
}

function askReload() {
  const said = h('p', { class: 'said', role: 'status' }), found = h('div', {});
  const form = h('form', { class: 'act', onsubmit: e => {
    e.preventDefault();
    attempt(form, said, async () => { found.replaceChildren(...await reload(new FormData(form).get('reason'))); return 'Done.'; });
  } }, h('label', { class: 'wide' }, 'Reason', h('input', { name: 'reason', maxlength: 200, placeholder: 'for the audit log' })), h('button', { class: 'main' }, 'Reload'), said);
  open('Configuration', h('p', {}, 'Every scheduler reloads its configuration file, unless the file has errors. For ingress nodes and deliverers, run ', h('code', {}, 'postrider config apply'), ' on their machines.'), form, found);
}

/* Operators may see it. */
function configPanel(config) {
  if (!config) return null;
  const waits = config.nodes.flatMap(a => a.restart.map(c => ({ ...c, node: a.node })));
  return panel('Configuration', waits.length ? 'These changes need a restart:' : 'The loaded configuration is in effect.',
    waits.length ? h('ul', { class: 'plain' }, waits.map(c => h('li', {}, c.node ? `${c.node}: ` : '', h('code', {}, c.path), ` ${c.old ?? 'none'} → ${c.new ?? 'none'}`))) : null,
    h('p', {}, h('button', { type: 'button', 'data-dest': 'reload', onclick: askReload }, 'Reload configuration…')));
}

const AUDIT_LACKS = 'Not all nodes answer, so lines may be missing.';

async function wholeAudit() {
  const { audit, whole } = await call('/api/v2/audit');
  if (whole === false) throw new Partial(AUDIT_LACKS, audit);
  return audit;
}

function auditTable({ audit: acts, whole }) {
  if (!acts.length) return h('p', { class: 'empty' }, whole === false ? 'Unknown.' : 'No changes yet.');
  return table('cards', [['When'], ['Who'], ['Action'], ['Reason']], acts.map(a => h('tr', {},
    h('td', { class: 'short', 'data-head': 'When' }, moment(a.at_ms)), h('td', { 'data-head': 'Who' }, a.who),
    h('td', { class: 'full' }, `${a.act} ${a.target}`, a.status >= 400 ? h('span', { class: 'tag bad' }, `refused, ${a.status}`) : ''), h('td', { class: 'full' }, a.reason))), wholeAudit);
}

export async function cluster() {
  const [status, audit, sources, config, known] = await Promise.all([call('/api/v2/status'), call('/api/v2/audit?limit=50'), call('/api/v2/sources'), may('operator') ? call('/api/v2/config').catch(() => null) : null, state.clustered ? call('/api/v1/cluster') : null]);
  replaceTable($('nodes'), h('div', {},
    panel('Schedulers', advice(known), table('cards', [['Node'], ['State'], ['Leads'], ['Replicas', 'n'], ['Free disk', 'n'], ['Version']], nodeRows(status, known))),
    shardPanel(known),
    panel('Ingress and deliverers', '', peerTable(status)), sourcePanel(sources), configPanel(config)));
  replaceTable($('audit'), h('div', {}, audit.whole === false && h('p', { class: 'why origin' }, AUDIT_LACKS), auditTable(audit)));
}

export async function inbox() {
  const o = await call('/api/v2/inbox?limit=100');
  const list = o.messages;
  $('mails').replaceChildren(list.length === 0 ? h('div', { class: 'empty' }, h('p', {}, 'No mail yet. In another terminal:'), h('code', {}, 'postrider send test --to you@example.com'))
    : table('cards', [['Subject'], ['From, to'], ['Size', 'n'], ['Received', 'n']], list.map(m => h('tr', {},
      h('td', { class: 'full' }, h('button', { class: 'link', type: 'button', onclick: async () => open(m.subject || '(no subject)', h('pre', { tabindex: 0 }, await call(`/api/v2/inbox/${m.n}`))) }, m.subject || '(no subject)')),
      h('td', { class: 'full' }, `${m.sender || '<>'} → ${m.recipients.join(', ')}`), h('td', { class: 'n', 'data-head': 'Size' }, bytes(m.size)), h('td', { class: 'n short', 'data-head': 'Received' }, moment(m.received_ms)))), allPages('/api/v2/inbox?limit=0', 'messages')));
}
