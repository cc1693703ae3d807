/* The first page: figures, what goes in and out, destinations. */
import { tick } from './app.js';
import { $, amount, bytes, call, clock, gap, h, mini, moment, number, plural, rate, Refused, replaceTable, span, state, table } from './base.js';
import { allPages } from './csv.js';
import { colour } from './deliverability/charts.js';
import { drawStops, showDestination } from './destination.js';

/* to: where the figure comes from. */
function tile(name, [value, unit], note, to, kind) {
  const figure = [value, unit ? h('small', {}, ` ${unit}`) : null];
  return h('div', { class: kind || null }, h('dt', {}, name), h('dd', {}, to ? h('a', { href: to }, figure) : figure),
    h('dd', { class: 'note', hidden: !note }, h('small', {}, note || '')));
}

function drawProblems(list) {
  const rows = list.map(p => h('tr', {},
    h('td', { class: 'full' }, `${p.role} ${p.node}`, h('p', { class: 'why' }, p.text), h('code', {}, p.runbook)),
    h('td', { class: 'n', 'data-head': 'Duration' }, span(p.age_ms))));
  replaceTable($('problem-list'), rows.length ? table('cards', [['Node and problem'], ['Duration', 'n']], rows) : '');
  $('problems').hidden = rows.length === 0;
}

/* A sum that lacks some shards is a lower bound. */
const atLeast = (n, text, unit) => n > 0 ? [`≥ ${text}`, unit] : ['Unknown'];
const exactly = (n, text, unit) => [text, unit];

/* The share is rounded down, so that a missed objective never looks met. */
function objectiveTile(o) {
  if (!o) return tile('On time', ['Unknown']);
  const count = period => period.on_time + period.late, name = count(o.hour) ? 'hour' : 'day', all = count(o[name]);
  const share = all ? [String(Math.floor(10000 * o[name].on_time / all) / 100), '%'] : ['–'];
  const note = o.waiting ? `${number(o.waiting)} transactional still waiting`
    : all ? `transactional within ${span(o.within_ms)}, last ${name}` : 'no transactional mail';
  return tile('On time', share, note, null, o.problem ? 'red' : null);
}

function drawStrip(status, flow) {
  const { health: { reason: trouble }, queue, commit_us } = status, { rates } = flow;
  const tried = rates.delivered + rates.deferred + rates.failed;
  const part = key => tried > 0 ? rate(100 * rates[key] / tried) : '0';
  const safe = commit_us / 1000, due = queue.due_ms, going = queue.ready + queue.inflight, held = queue.held;
  const lack = gap(status), queued = lack ? atLeast : exactly;
  const flowing = flow.incomplete?.includes(flow.samples.length - 1) ? atLeast : exactly, unknown = flowing === atLeast && !tried;
  $('strip').replaceChildren(
    tile('Health', [trouble ? 'Degraded' : 'Good'], trouble || `${plural(state.nodes.length, 'scheduler')}, all roles up`, '#/cluster', trouble ? 'red' : 'good'),
    tile('Accepted', flowing(rates.accepted, rate(rates.accepted), '/s'), safe > 0 ? `commit p99 ${amount(safe).join(' ')}` : ''),
    tile('Delivered', flowing(rates.delivered, rate(rates.delivered), '/s'), unknown ? '' : `${part('failed')}% bounced`),
    tile('Deferred', unknown ? ['Unknown'] : [part('deferred'), '%'], 'of delivery attempts', '#/events'),
    tile('In the queue', queued(queue.messages, number(queue.messages)), lack || `${bytes(queue.bytes)}${held > 0 ? `, ${number(held)} held` : ''}`, '#/messages'),
    tile('Due now', queued(going, number(going)), due >= 1000 ? `longest wait ${amount(due).join(' ')}` : lack ? '' : 'none overdue'),
    objectiveTile(status.objective));
}

/* "Good" would be a lie: nobody has said so since. */
export function drawSilence(heard) {
  const health = $('strip').firstElementChild;
  if (health) health.replaceWith(tile('Health', ['No answer'], `since ${clock(heard)}`, null, 'red'));
}

/* Bars: above the line what came in, below it what became of it. One scale. */
function bars(flow) {
  const step = flow.step_s, fine = step === 1, per = fine ? 5 : 6, n = 60;
  const out = Array.from({ length: n }, () => [0, 0, 0, 0, 0]);
  flow.samples.slice().reverse().forEach((row, i) => {
    const slot = out[n - 1 - Math.floor(i / per)];
    if (!slot) return;
    for (let k = 0; k < 4; k++) slot[k] += row[k];
    if (i % per === 0) slot[4] = row[4];
  });
  const slotOf = sample => n - 1 - Math.floor((flow.samples.length - 1 - sample) / per);
  return { out, seconds: step * per, first: flow.samples.length ? slotOf(0) : n, incomplete: new Set(flow.incomplete?.map(slotOf).filter(i => i >= 0)) };
}

let chart, picked;

function newChart() {
  const minutes = i => (60 - i) * state.flow.seconds / 60;
  const age = i => i === 59 ? 'now' : i % (state.flow.seconds < 60 ? 12 : 15) ? null : `${minutes(i)}${i ? '' : ' min ago'}`;
  const fill = kind => c => colour(state.flow.incomplete.has(c.dataIndex) ? 'calm' : kind) + (picked === undefined || picked === c.dataIndex ? '' : '80');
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
  const { out, seconds, first, incomplete } = state.flow, at = pick ?? out.length - 1;
  picked = pick;
  chart ??= newChart();
  chart.data.datasets.forEach((set, k) => { set.data = out.map(b => k ? -b[k] : b[k]); });
  chart.update();
  const b = out[at], when = pick === undefined || pick === out.length - 1 ? `Last ${seconds < 60 ? `${seconds} s` : 'minute'}` : `${span((out.length - 1 - pick) * seconds * 1000)} ago`;
  $('flow-incomplete').hidden = incomplete.size === 0;
  $('flow-read').textContent = at < first || incomplete.has(at) && !b.some(Boolean) ? `${when}: unknown` : `${when}: ${incomplete.has(at) ? 'at least ' : ''}${number(b[0])} accepted, ${number(b[1])} delivered, ${number(b[2])} deferred, ${number(b[3])} bounced, ${number(b[4])} in the queue`;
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
  if (d.mx_unknown && d.state === 'normal') return h('span', { class: 'tag late' }, 'unknown');
  const kind = { normal: 'ok', suspended: 'bad' }[d.state] || 'late';
  const word = d.suspension ? 'suspended' : { normal: 'open', suspended: 'backing off', throttled: 'throttled', probe: 'probing', slow: 'recovering' }[d.state] || d.state;
  return h('span', { class: `tag ${d.suspension ? 'in' : kind}` }, word);
};

const waiting = d => d.ready + d.scheduled + d.suspended;

function destinationRow(d, figure) {
  const most = d.limit || d.allowed;
  const share = most ? `${d.connections} of ${most}` : '–';
  return h('tr', {},
    h('td', { class: 'full' }, h('button', { class: 'link', type: 'button', 'data-dest': d.destination, onclick: () => showDestination(d.destination) }, d.destination), h('p', { class: 'why' }, d.why)),
    h('td', { class: 'n', 'data-head': 'Waiting' }, figure(waiting(d), number(waiting(d)))),
    h('td', { 'data-head': 'Age' }, waiting(d) ? ageBar(d.destination) : h('span', { class: 'why' }, '–')),
    h('td', { 'data-head': 'Connections' }, h('span', {}, share), most ? mini([[d.connections >= most ? 'full' : 'used', Math.min(d.connections, most)], ['rest', Math.max(0, most - d.connections)]], most, `${share} connections`) : null),
    h('td', { 'data-head': 'Recent results' }, outcomes(d.outcomes)),
    h('td', { 'data-head': 'State' }, stateTag(d)));
}

const shown = 100;
function drawDestinations(answer) {
  const { destinations: list, more } = answer;
  $('dest-note').textContent = more ? `the ${shown} busiest` : '';
  if (list.length === 0 && gap(answer)) {
    replaceTable($('destinations'), h('p', { class: 'empty' }, `Unknown. ${gap(answer)}.`));
    return;
  }
  if (list.length === 0) {
    replaceTable($('destinations'), h('div', { class: 'empty' }, h('p', {}, 'The queue is empty. Send a test message:'), h('code', {}, 'postrider send test --to you@example.com')));
    return;
  }
  replaceTable($('destinations'), table('dest cards', [['Destination and reason for delay', 'c-name'], ['Waiting', 'n c-wait'], ['Age', 'c-age'], ['Connections', 'c-conn'], ['Recent results', 'c-last'], ['State', 'c-state']], list.map(d => destinationRow(d, gap(answer) ? atLeast : exactly)),
    allPages('/api/v2/destinations?top=10000&cursor=', 'destinations')));
}

async function refreshShape() {
  if (Date.now() - state.ages < 20000) return;
  state.ages = Date.now();
  const { destinations } = await call('/api/v2/shape?top=200&by=destination');
  state.shape = new Map(destinations.map(d => [d.destination, d.ages.map(age => age.count)]));
}

async function refreshFaults() {
  if (Date.now() - state.judged < 20000) return;
  state.judged = Date.now();
  const { faults } = await call('/api/v2/sender-faults');
  const rows = faults.slice(0, 20).map(f => h('tr', {},
    h('td', { class: 'full' }, f.domain, h('p', { class: 'why' }, f.text), f.publish ? h('code', {}, f.publish) : null),
    h('td', { class: 'n', 'data-head': 'Messages' }, number(f.messages)), h('td', { 'data-head': 'Last seen' }, moment(f.last))));
  replaceTable($('faults'), rows.length ? table('cards', [['Sender and problem'], ['Messages', 'n'], ['Last seen']], rows, () => faults) : '');
  $('faulty').hidden = rows.length === 0;
}

/* A refusal costs its own panel only. */
const stopsOf = kinds => call(`/api/v2/${kinds}`).then(answer => answer[kinds], e => { if (e instanceof Refused) return e; throw e; });

export async function overview() {
  const span = state.span || 'coarse';
  const [status, flow, destinations, stops, limits] = await Promise.all([call('/api/v2/status'), call(`/api/v2/flow${span === 'fine' ? '?fine' : ''}`), call(`/api/v2/destinations?top=${shown}`), stopsOf('suspensions'), stopsOf('overrides')]);
  state.flow = bars(flow);
  /* Right after the start an hour is an empty picture. */
  if (!state.span && flow.samples.length < 30) { choose('fine'); return overview(); }
  await refreshShape();
  await refreshFaults();
  drawProblems(status.problems);
  drawStrip(status, flow);
  drawChart(picked);
  drawStops(stops, $('stops'), $('stopped'));
  drawStops(limits, $('overrides'), $('overridden'));
  drawDestinations(destinations);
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
