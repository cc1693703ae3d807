/* The first page: figures, what goes in and out, destinations. */
import { tick } from './app.js';
import { $, all, amount, bytes, call, clock, h, mini, moment, number, plural, rate, replaceTable, some, span, state, table } from './base.js';
import { colour } from './deliverability/charts.js';
import { drawStops, showDestination } from './destination.js';

/* to: where the figure comes from. */
function tile(name, [value, unit], note, to, kind) {
  const figure = [value, unit ? h('small', {}, ` ${unit}`) : null];
  return h('div', { class: kind || null }, h('dt', {}, name), h('dd', {}, to ? h('a', { href: to }, figure) : figure),
    h('dd', { class: 'note', hidden: !note }, h('small', {}, note || '')));
}

/* Returns the note for the health tile. An ingress or deliverer reports its problems to every scheduler. */
function drawProblems(status) {
  const list = [...new Map(status.flatMap(s => s.value.problems || []).map(p => [JSON.stringify([p.role, p.node, p.kind, p.subject]), p])).values()];
  const rows = list.map(p => h('tr', {},
    h('td', { class: 'full' }, `${p.role} ${p.node}`, h('p', { class: 'why' }, p.text), h('code', {}, p.runbook)),
    h('td', { class: 'n', 'data-head': 'Duration' }, span(p.age_ms))));
  replaceTable($('problem-list'), rows.length ? table('cards', [['Node and problem'], ['Duration', 'n']], rows) : '');
  $('problems').hidden = rows.length === 0;
  return [...new Set(list.map(p => p.kind.replaceAll('_', ' ')))].join(', ');
}

function drawStrip(status, flows) {
  const sum = key => flows.reduce((n, f) => n + f.value.rates[key], 0);
  const queue = key => status.reduce((n, s) => n + s.value.queue[key], 0);
  const tried = sum('delivered') + sum('deferred') + sum('failed');
  const peers = new Set(status.flatMap(s => s.value.peers.map(p => p.role)));
  const led = new Set(status.flatMap(s => s.value.shards.filter(x => x.leader).map(x => x.shard)));
  const shards = Math.max(...status.map(s => s.value.cluster_shards ?? s.value.shards.length)), aside = status.reduce((n, s) => n + (s.value.quarantined || 0), 0);
  const problems = drawProblems(status), short = status.reduce((n, s) => n + (s.value.short_of_copies || 0), 0);
  const trouble = status.find(s => s.value.admission >= 4) ? 'disk nearly full' : led.size < shards ? `${plural(shards - led.size, 'shard')} without a leader`
    : !peers.has('deliverer') ? 'no deliverer' : !peers.has('ingress') ? 'no ingress' : state.missing.length ? `${some(state.missing)} silent`
    : problems ? problems : short > 0 ? `${plural(short, 'shard')} with too few copies` : aside > 0 ? `${plural(aside, 'message')} in quarantine` : '';
  const part = key => tried > 0 ? rate(100 * sum(key) / tried) : '0';
  const safe = Math.max(...status.map(s => s.value.commit_us)) / 1000, due = Math.max(...status.map(s => s.value.queue.due_ms));
  const going = queue('ready') + queue('inflight'), held = queue('held');
  $('strip').replaceChildren(
    tile('Health', [trouble ? 'Degraded' : 'Good'], trouble || `${plural(state.nodes.length, 'scheduler')}, all roles up`, '#/cluster', trouble ? 'red' : 'good'),
    tile('Accepted', [rate(sum('accepted')), '/s'], safe > 0 ? `commit p99 ${amount(safe).join(' ')}` : ''),
    tile('Delivered', [rate(sum('delivered')), '/s'], `${part('failed')}% bounced`),
    tile('Deferred', [part('deferred'), '%'], 'of delivery attempts', '#/events'),
    tile('In the queue', [number(queue('messages'))], `${bytes(queue('bytes'))}${held > 0 ? `, ${number(held)} held` : ''}`, '#/messages'),
    tile('Due now', [number(going)], due >= 1000 ? `longest wait ${amount(due).join(' ')}` : 'none overdue'));
}

/* "Good" would be a lie: nobody has said so since. */
export function drawSilence(heard) {
  const health = $('strip').firstElementChild;
  if (health) health.replaceWith(tile('Health', ['No answer'], `since ${clock(heard)}`, null, 'red'));
}

/* Bars: above the line what came in, below it what became of it. One scale. */
function bars(flows) {
  const step = flows[0].value.step_s, fine = step === 1, per = fine ? 5 : 6, n = 60;
  const out = Array.from({ length: n }, () => [0, 0, 0, 0, 0]);
  for (const f of flows) {
    f.value.samples.slice().reverse().forEach((row, i) => {
      const slot = out[n - 1 - Math.floor(i / per)];
      if (!slot) return;
      for (let k = 0; k < 4; k++) slot[k] += row[k];
      if (i % per === 0) slot[4] += row[4];
    });
  }
  return { out, seconds: step * per };
}

let chart, picked;

function newChart() {
  const minutes = i => (60 - i) * state.flow.seconds / 60;
  const age = i => i === 59 ? 'now' : i % (state.flow.seconds < 60 ? 12 : 15) ? null : `${minutes(i)}${i ? '' : ' min ago'}`;
  const fill = kind => c => colour(kind) + (picked === undefined || picked === c.dataIndex ? '' : '80');
  return new Chart($('chart'), {
    type: 'bar',
    data: { labels: [...state.flow.out.keys()], datasets: ['in', 'ok', 'late', 'bad'].map(kind => ({ backgroundColor: fill(kind), categoryPercentage: 1 })) },
    options: { events: [], scales: {
      x: { stacked: true, grid: { display: false, drawBorder: false }, ticks: { autoSkip: false, maxRotation: 0, color: () => colour('soft'), callback: age } },
      y: { stacked: true, suggestedMin: -2, suggestedMax: 2, grid: { color: c => colour(c.tick?.value ? 'line' : 'calm'), drawBorder: false },
        ticks: { maxTicksLimit: 7, precision: 0, color: () => colour('soft'), callback: n => number(Math.abs(n)) } },
    } },
  });
}

export function drawChart(pick) {
  if (!state.flow) return;
  const { out, seconds } = state.flow;
  picked = pick;
  chart ??= newChart();
  chart.data.datasets.forEach((set, k) => { set.data = out.map(b => k ? -b[k] : b[k]); });
  chart.update();
  const b = out[pick === undefined ? out.length - 1 : pick], when = pick === undefined || pick === out.length - 1 ? `Last ${seconds < 60 ? `${seconds} s` : 'minute'}` : `${span((out.length - 1 - pick) * seconds * 1000)} ago`;
  $('flow-read').textContent = `${when}: ${number(b[0])} accepted, ${number(b[1])} delivered, ${number(b[2])} deferred, ${number(b[3])} bounced, ${number(b[4])} in the queue`;
}

/* Least to most patient: within 5 min, 20 min, 3 h, longer. */
function ageBar(name) {
  const ages = state.shape.get(name);
  if (!ages) return h('span', { class: 'why' }, '–');
  const groups = [ages[0], ages[1] + ages[2], ages[3] + ages[4] + ages[5], ages.slice(6).reduce((a, b) => a + b, 0)];
  const words = ['under 5 min', '5 to 20 min', '20 min to 3 h', 'older'];
  const text = groups.map((n, i) => n ? `${number(n)} ${words[i]}` : '').filter(Boolean).join(', ');
  const oldest = groups.reduce((last, n, i) => n ? i : last, 0);
  return h('div', { title: text }, h('span', {}, words[oldest]), mini(groups.map((n, i) => [`a${i + 1}`, n]), groups.reduce((a, b) => a + b, 0), text));
}

function outcomes(text) {
  if (!text) return h('span', { class: 'why' }, 'none yet');
  const good = [...text].filter(c => c === 'd').length;
  const pad = 50 - text.length;
  return h('div', {}, h('span', {}, `${good} of ${text.length} delivered`), mini([['rest', pad > 0 ? pad : 0], ...[...text].map(c => [c, 1])], 50, `recent results: ${good} of ${text.length} delivered`));
}

export const stateTag = d => {
  const kind = { normal: 'ok', suspended: 'bad' }[d.state] || 'late';
  const word = d.suspension ? 'suspended' : { normal: 'open', suspended: 'backing off', throttled: 'throttled', probe: 'probing', slow: 'recovering' }[d.state] || d.state;
  return h('span', { class: `tag ${d.suspension ? 'in' : kind}` }, word);
};

const waiting = d => d.ready + d.scheduled + d.suspended;

function mergeDestinations(answers) {
  const map = new Map();
  for (const d of answers.flatMap(a => a.value)) {
    const have = map.get(d.destination);
    if (!have) { map.set(d.destination, { ...d }); continue; }
    mergeDestination(have, d);
  }
  return [...map.values()].sort((a, b) => waiting(b) + b.inflight + b.held - waiting(a) - a.inflight - a.held || a.destination.localeCompare(b.destination));
}

export function mergeDestination(into, d) {
  const idle = w => w.startsWith('Nothing waits');
  for (const k of ['ready', 'scheduled', 'inflight', 'held', 'suspended']) into[k] += d[k];
  if (idle(into.why) ? !idle(d.why) || d.why.length > into.why.length : !idle(d.why) && d.limit > 0) into.why = d.why;
  into.outcomes = (into.outcomes + d.outcomes).slice(-50);
  if (into.replies && d.replies) into.replies.push(...d.replies);
  if (d.limit > 0) for (const k of ['connections', 'limit', 'state', 'suspension', 'overrides', 'suspended_until_ms', 'bound', 'per_hour']) into[k] = d[k];
  into.sources ??= d.sources;
}

function destinationRow(d) {
  const most = d.limit || d.allowed;
  const share = most ? `${d.connections} of ${most}` : '–';
  return h('tr', {},
    h('td', { class: 'full' }, h('button', { class: 'link', type: 'button', 'data-dest': d.destination, onclick: () => showDestination(d.destination) }, d.destination), h('p', { class: 'why' }, d.why)),
    h('td', { class: 'n', 'data-head': 'Waiting' }, number(waiting(d))),
    h('td', { 'data-head': 'Age' }, waiting(d) ? ageBar(d.destination) : h('span', { class: 'why' }, '–')),
    h('td', { 'data-head': 'Connections' }, h('span', {}, share), most ? mini([[d.connections >= most ? 'full' : 'used', Math.min(d.connections, most)], ['rest', Math.max(0, most - d.connections)]], most, `${share} connections`) : null),
    h('td', { 'data-head': 'Recent results' }, outcomes(d.outcomes)),
    h('td', { 'data-head': 'State' }, stateTag(d)));
}

const shown = 100;
function drawDestinations(list) {
  const total = list.length;
  $('dest-note').textContent = total > shown ? `the ${shown} busiest of ${number(total)}` : '';
  if (total === 0) {
    replaceTable($('destinations'), h('div', { class: 'empty' }, h('p', {}, 'The queue is empty. Send a test message:'), h('code', {}, 'postrider send test --to you@example.com')));
    return;
  }
  replaceTable($('destinations'), table('dest cards', [['Destination and reason for delay', 'c-name'], ['Waiting', 'n c-wait'], ['Age', 'c-age'], ['Connections', 'c-conn'], ['Recent results', 'c-last'], ['State', 'c-state']], list.slice(0, shown).map(destinationRow)));
}

async function refreshShape() {
  if (Date.now() - state.ages < 20000) return;
  state.ages = Date.now();
  const answers = await all('/api/v1/shape?top=200&by=destination');
  state.shape = new Map();
  for (const d of answers.flatMap(a => a.value.destinations)) {
    const have = state.shape.get(d.destination) || d.ages.map(() => 0);
    state.shape.set(d.destination, have.map((n, i) => n + d.ages[i].count));
  }
}

/* Any scheduler knows them all. */
async function refreshFaults() {
  if (Date.now() - state.judged < 20000) return;
  state.judged = Date.now();
  const { faults } = await call('/api/v1/sender-faults');
  const rows = faults.slice(0, 20).map(f => h('tr', {},
    h('td', { class: 'full' }, f.domain, h('p', { class: 'why' }, f.text), f.publish ? h('code', {}, f.publish) : null),
    h('td', { class: 'n', 'data-head': 'Messages' }, number(f.messages)), h('td', { 'data-head': 'Last seen' }, moment(f.last))));
  replaceTable($('faults'), rows.length ? table('cards', [['Sender and problem'], ['Messages', 'n'], ['Last seen']], rows) : '');
  $('faulty').hidden = rows.length === 0;
}

export async function overview() {
  const span = state.span || 'coarse';
  const [status, flows, destinations, stops, limits] = await Promise.all([all('/api/v1/status'), all(`/api/v1/flow${span === 'fine' ? '?fine' : ''}`), all('/api/v1/destinations?top=200'), all('/api/v1/suspensions'), all('/api/v1/overrides')]);
  state.flow = bars(flows);
  /* Right after the start an hour is an empty picture. */
  if (!state.span && Math.max(...flows.map(f => f.value.samples.length)) < 30) { choose('fine'); return overview(); }
  await refreshShape();
  await refreshFaults();
  drawStrip(status, flows);
  drawChart(picked);
  drawStops(stops.flatMap(a => a.value.suspensions), $('stops'), $('stopped'));
  drawStops(limits.flatMap(a => a.value.overrides), $('overrides'), $('overridden'));
  drawDestinations(mergeDestinations(destinations));
}

function choose(span) {
  state.span = span;
  for (const b of document.querySelectorAll('[data-span]')) b.setAttribute('aria-pressed', b.dataset.span === span);
}

for (const b of document.querySelectorAll('[data-span]')) b.addEventListener('click', () => { choose(b.dataset.span); tick(); });

const pickAt = i => drawChart(Math.max(0, Math.min(59, i)));
$('chart').addEventListener('pointermove', e => chart && pickAt(chart.scales.x.getValueForPixel(e.offsetX)));
$('chart').addEventListener('pointerleave', () => drawChart());
$('chart').addEventListener('keydown', e => {
  const step = { ArrowLeft: -1, ArrowRight: 1 }[e.key];
  if (step) { pickAt((picked ?? 59) + step); e.preventDefault(); }
});
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => drawChart(picked));
