/* The three rates, when each is too high, and who causes it. */
import { h, number } from '../base.js';
import { OTHER } from './view.js';

export const attempts = f => f.delivered + f.deferred + f.bounced;

/* The thresholds for complaints are those that Gmail publishes. */
export const RATES = {
  deferred: {
    title: 'Deferrals',
    name: 'Deferral rate',
    events: 'deferred',
    unit: 'attempts',
    whole: attempts,
    raised: 0.05,
    high: 0.15,
    digits: 1,
  },
  bounced: {
    title: 'Bounces',
    name: 'Bounce rate',
    events: 'bounced,bounced_later',
    unit: 'recipients',
    whole: f => f.delivered + f.bounced,
    raised: 0.02,
    high: 0.05,
    digits: 1,
  },
  complained: {
    title: 'Complaints',
    name: 'Complaint rate',
    events: 'complained',
    unit: 'delivered',
    whole: f => f.delivered,
    raised: 0.001,
    high: 0.003,
    digits: 2,
  },
};
export const FEW = 5; /* fewer failures than this say nothing about a rate */
const MANY_HELD = 100;
export const MARKS = { high: '▲', raised: '●' };

export const count = (rate, f) => rate.events.split(',').reduce((n, event) => n + f[event], 0);
export const unreported = (rate, f) => rate === RATES.complained && f.noFeedbackLoop && !f.complained;
export const share = (rate, f) =>
  rate.whole(f) && !unreported(rate, f) ? Math.min(1, count(rate, f) / rate.whole(f)) : null;
export const percent = (rate, value) =>
  value === null ? '–' : `${(100 * value).toFixed(value >= 0.1 || value === 0 ? 0 : rate.digits)}%`;
export const level = (rate, f) =>
  (count(rate, f) >= FEW && ['high', 'raised'].find(l => share(rate, f) >= rate[l])) || 'normal';

const mark = l => l in MARKS && h('span', { class: `mark ${l}`, role: 'img', 'aria-label': l }, MARKS[l]);
export const marked = (rate, f) =>
  unreported(rate, f) ? 'no data' : [mark(level(rate, f)), percent(rate, share(rate, f))];

/* Mail that is held back is not tried, so the deferral rate misses it. Where there is some, it is shown instead. */
export const heldBack = (rate, f) => (rate === RATES.deferred && f.held_back >= FEW ? f.held_back : 0);
export const standing = (rate, f) =>
  !heldBack(rate, f)
    ? level(rate, f)
    : f.held_back >= MANY_HELD || level(rate, { ...f, deferred: f.deferred + f.held_back }) === 'high'
      ? 'high'
      : 'raised';
export const headline = (rate, f) =>
  heldBack(rate, f) ? [mark(standing(rate, f)), `${number(f.held_back)} held back`] : marked(rate, f);

/* Failures beyond the normal rate. By this a small sender in trouble ranks before a large healthy one. */
export const excess = (rate, f) =>
  heldBack(rate, f) + (level(rate, f) === 'normal' ? 0 : count(rate, f) - rate.raised * rate.whole(f));

const COUNTS = ['delivered', 'deferred', 'bounced', 'bounced_later', 'complained', 'waiting', 'held_back'];
export const sum = list => ({
  noFeedbackLoop: list.every(f => f.noFeedbackLoop),
  ...Object.fromEntries(COUNTS.map(name => [name, list.reduce((n, f) => n + (f[name] ?? 0), 0)])),
});

/* Splits rows of {key, total, harm} into the `most` worst and the rest. */
export function worstFirst(rows, most) {
  const named = rows.filter(r => !Object.values(r.key).includes(OTHER) && COUNTS.some(name => r.total[name]));
  const shown = named.sort((a, b) => b.harm - a.harm || attempts(b.total) - attempts(a.total)).slice(0, most);
  return [shown, rows.filter(r => !shown.includes(r) && COUNTS.some(name => r.total[name]))];
}

/* The figures of each period of an answer without groups. */
export const periods = answer =>
  answer.times.map((time, i) => ({
    time,
    ...Object.fromEntries(Object.entries(answer.rows[0].series).map(([name, values]) => [name, values[i]])),
  }));

/* The stretch of time in which the rate was furthest above a threshold, if it was at least twice as high as before, and
 * not normal. */
function riseAbove(threshold, rate, points) {
  let best = { score: 0 },
    from = 0,
    score = 0;
  points.forEach((p, i) => {
    if (score <= 0) [from, score] = [i, 0];
    score += count(rate, p) - threshold * rate.whole(p);
    if (score > best.score) best = { score, from, to: i + 1 };
  });
  if (best.score < FEW) return null;
  const after = sum(points.slice(best.to)),
    before = share(rate, sum(points.slice(0, best.from)));
  const ended = rate.whole(after) * rate.raised >= FEW && level(rate, after) === 'normal';
  const during = sum(points.slice(best.from, ended ? best.to : undefined));
  if (before === null || level(rate, during) === 'normal' || share(rate, during) < 2 * before) return null;
  return { from: points[best.from].time, to: ended ? points[best.to].time : null, before, during };
}

/* The average serves where the rate was never normal. */
export const rise = (rate, points) =>
  riseAbove(rate.raised, rate, points) ?? riseAbove(share(rate, sum(points)), rate, points);
