/* Charts over time, drawn by Chart.js. A click, or the arrow keys and Enter, lead from a point to its messages. */
import './chart.min.js';
import { h } from '../base.js';
import { date, DAY, HOUR, month, time, when } from './view.js';

const AXIS_WIDTH = 54; /* the same for all, so that their time axes line up */
const TICK_STEPS = [
  300,
  900,
  1800,
  HOUR,
  3 * HOUR,
  6 * HOUR,
  12 * HOUR,
  ...[1, 2, 4, 7, 14, 31, 61, 122, 366].map(days => days * DAY),
];
const specs = new WeakMap();
let drawn = [];

Object.assign(Chart.defaults, { animation: false, maintainAspectRatio: false });
Object.assign(Chart.defaults.font, { family: getComputedStyle(document.body).fontFamily, size: 11 });
Chart.defaults.plugins.legend.display = false;

export const colour = name => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
export const compact = new Intl.NumberFormat('en', { notation: 'compact' }).format;

function timeAxis({ times, step }) {
  const min = times[0],
    max = times.at(-1) + step;
  let every;
  return {
    type: 'linear',
    min,
    max,
    offset: false,
    stacked: true,
    grid: { display: false, offset: false, borderColor: colour('calm') },
    afterBuildTicks(axis) {
      every = TICK_STEPS.find(s => s >= step && (max - min) / s <= axis.chart.width / 80) ?? max - min;
      axis.ticks = [];
      for (let value = Math.ceil(min / every) * every; value < max; value += every)
        axis.ticks.push({ value: step < DAY ? value : value + DAY / 2 });
    },
    afterFit(axis) {
      axis.paddingRight = 18;
    },
    ticks: {
      maxRotation: 0,
      callback: s => (every > 30 * DAY ? month(s) : every >= DAY || s % DAY === 0 ? date(s) : time(s)),
    },
  };
}

const annotations = ({ bands = [], limits = [], format }) => ({
  beforeDatasetsDraw({ ctx, chartArea: area, scales: { x, y } }) {
    ctx.save();
    for (const band of bands) {
      const [left, right] = [band.from, band.to].map(s =>
        Math.max(area.left, Math.min(area.right, x.getPixelForValue(s))),
      );
      for (const [fill, height] of [
        ['backoff-wash', area.height],
        ['backoff', 4],
      ]) {
        ctx.fillStyle = colour(fill);
        ctx.fillRect(left, area.top, Math.max(2, right - left), height);
      }
    }
    ctx.fillStyle = ctx.strokeStyle = colour('soft');
    ctx.setLineDash([2, 4]);
    for (const limit of limits) {
      const top = y.getPixelForValue(limit);
      ctx.stroke(new Path2D(`M${area.left} ${top}H${area.right}`));
      ctx.fillText(format(limit), area.left + 4, top - 3);
    }
    ctx.restore();
  },
});

function dataset({ times, step }, s) {
  const alone = ({ dataIndex: i }) => (s.values[i - 1] ?? null) === null && (s.values[i + 1] ?? null) === null;
  return {
    label: s.label,
    data: s.values.map((y, i) => ({ x: times[i] + step / 2, y })),
    borderColor: colour(s.colour),
    backgroundColor: colour(s.colour),
    ...(s.bar
      ? { type: 'bar', stack: 'bars', order: 1, categoryPercentage: 1, barPercentage: 0.85, maxBarThickness: 80 }
      : {
          type: 'line',
          stack: s.label,
          borderWidth: 2,
          borderJoinStyle: 'round',
          pointRadius: c => (alone(c) ? 2.5 : 0),
          borderDash: { dashed: [6, 3], dotted: [2, 2] }[s.dash] ?? [],
        }),
  };
}

function draw(canvas) {
  const spec = specs.get(canvas),
    { times, step, format } = spec;
  const backoffs = i =>
    (spec.bands || []).some(b => b.from < times[i] + step && b.to > times[i]) ? 'Back-off in force' : '';
  return new Chart(canvas, {
    data: { datasets: spec.series.map(s => dataset(spec, s)) },
    plugins: [annotations(spec)],
    options: {
      interaction: { mode: 'index', intersect: false },
      scales: {
        x: timeAxis(spec),
        y: {
          stacked: true,
          min: 0,
          suggestedMax: spec.least,
          grid: { color: colour('line'), drawBorder: false },
          afterFit(axis) {
            axis.width = AXIS_WIDTH;
          },
          ticks: { maxTicksLimit: 5, callback: value => (spec.tick || format)(value) },
          ...spec.axis,
        },
      },
      plugins: {
        tooltip: {
          filter: item => item.raw.y !== null,
          callbacks: {
            title: ([item]) => (item ? when(times[item.dataIndex], step) : ''),
            label: item => ` ${item.dataset.label}: ${format(item.raw.y)}`,
            footer: ([item]) => (item ? backoffs(item.dataIndex) : ''),
          },
        },
      },
    },
  });
}

/* Call it when the page has changed. */
export function drawCharts() {
  for (const c of drawn) c.destroy();
  Chart.defaults.color = colour('soft');
  drawn = [...document.querySelectorAll('.plot canvas')].map(draw);
}
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', drawCharts);

/* spec: {title, times, step, series: [{label, values, colour, events, bar, dash}], format, tick, least, axis, bands,
 * limits, scope} */
export function chart(view, spec) {
  const { times, step, series } = spec,
    said = h('p', { class: 'hidden', role: 'status' });
  let picked = times.length;
  const follow = chosen => {
    const events = [...new Set(chosen.map(s => s.events).filter(Boolean))].join();
    if (events) location.hash = view.url({ ...spec.scope, events, during: `${times[picked]}-${times[picked] + step}` });
  };
  const onclick = e => {
    const at = (mode, intersect) => Chart.getChart(canvas).getElementsAtEventForMode(e, mode, { intersect })[0];
    const column = at('index', false),
      hit = at('nearest', true),
      before = picked;
    if (!column) return;
    picked = column.index;
    /* A finger cannot hover, so its first tap only shows the figures. */
    if (e.pointerType !== 'touch' || picked === before) follow(hit ? [series[hit.datasetIndex]] : series);
  };
  const onkeydown = e => {
    if (e.key === 'Enter' && picked < times.length) follow(series);
    const next = { ArrowLeft: picked - 1, ArrowRight: picked + 1, Home: 0, End: times.length }[e.key],
      c = Chart.getChart(canvas);
    if (next === undefined || e.altKey) return;
    e.preventDefault();
    picked = Math.max(0, Math.min(times.length - 1, next));
    const known = series.filter(s => s.values[picked] !== null),
      active = known.map(s => ({ datasetIndex: series.indexOf(s), index: picked }));
    c.setActiveElements(active);
    c.tooltip.setActiveElements(active, { x: 0, y: 0 });
    c.update();
    said.textContent =
      `${when(times[picked], step)}: ` +
      `${known.map(s => `${s.label} ${spec.format(s.values[picked])}`).join(', ') || 'no mail'}`;
  };
  const canvas = h('canvas', {
    tabindex: 0,
    role: 'application',
    'data-dest': spec.title,
    onclick,
    onkeydown,
    'aria-label': `${spec.title}. The arrow keys read the chart, and Enter shows the messages.`,
  });
  specs.set(canvas, spec);
  return h(
    'figure',
    {},
    h(
      'figcaption',
      {},
      h('h3', {}, spec.title),
      h(
        'ul',
        { class: 'key' },
        series.map(s => h('li', { class: `${s.colour} ${s.bar ? '' : `curve ${s.dash || ''}`}` }, s.label)),
        spec.bands?.length > 0 && h('li', { class: 'backoff' }, 'back-off'),
      ),
    ),
    h('div', { class: 'plot' }, canvas),
    said,
  );
}
