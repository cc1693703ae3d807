/* What every part of the page needs: elements, words, the admin API, tables, the drawer. */
import { csvButton, shownRows } from './csv.js';

export const $ = id => document.getElementById(id);
const SVG = 'http://www.w3.org/2000/svg';
export const state = { nodes: [null], span: '', flow: null, shape: new Map(), self: '', clustered: false, role: '', tenantOnly: false, customer: '', changes: 0, learnt: 0, heard: 0, ages: 0, judged: 0, missing: [], missingShards: [], events: [], position: '' };

const ROLES = ['viewer', 'operator', 'admin'];
/* Whether the token has this role. What a tenant's credential may do is decided by state.tenantOnly. */
export const may = role => ROLES.indexOf(state.role) >= ROLES.indexOf(role);
export const mayOrOwns = role => state.tenantOnly || may(role);

/* Text from others must not reorder or break what is shown around it. */
export const plain = c => typeof c === 'string' ? c.replace(/[\x80-\x9f\u2028\u2029\p{Bidi_Control}]/gu, '\ufffd') : c;

export function h(name, props, ...children) {
  const svg = /^(svg|rect)$/.test(name);
  const e = svg ? document.createElementNS(SVG, name) : document.createElement(name);
  for (const [k, v] of Object.entries(props || {})) {
    if (k.startsWith('on')) e.addEventListener(k.slice(2), v);
    else if (v === true) e.setAttribute(k, '');
    else if (v !== false && v !== null && v !== undefined) e.setAttribute(k, k === 'title' ? plain(v) : v);
  }
  const given = children.flat().filter(c => c !== null && c !== undefined && c !== false);
  e.append(...(name === 'textarea' ? given : given.map(plain))); /* a form sends its text back */
  return e;
}

export const number = n => Math.round(n).toLocaleString('en');
export const rate = n => n >= 100 ? number(n) : n >= 10 ? n.toFixed(0) : n === 0 ? '0' : n.toFixed(1);
export const plural = (n, word) => `${number(n)} ${word}${n === 1 ? '' : 's'}`;

export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor(s % 3600 / 60)} min`;
  return `${Math.floor(s / 86400)} d ${Math.floor(s % 86400 / 3600)} h`;
}
/* All times are in UTC, like the days of the statistics, the logs and the exports. */
const inUtc = options => {
  const format = new Intl.DateTimeFormat('en-GB', { timeZone: 'UTC', ...options });
  return ms => format.format(ms);
};
const day = inUtc({ dateStyle: 'medium' }), timeOfDay = inUtc({ timeStyle: 'medium' });
export const clock = ms => `${timeOfDay(ms)} UTC`;
export const moment = ms => day(ms) === day(Date.now()) ? clock(ms) : `${day(ms)}, ${clock(ms)}`;
export const ago = ms => `${span(Date.now() - ms)} ago`;

/* A time as figure and unit: 3 ms, 1.2 s, 14 min. */
export function amount(ms) {
  const [unit, n] = ms < 1000 ? ['ms', ms] : ms < 60e3 ? ['s', ms / 1e3] : ms < 3600e3 ? ['min', ms / 60e3] : ms < 172800e3 ? ['h', ms / 3600e3] : ['d', ms / 86400e3];
  return [n < 9.95 && n % 1 ? n.toFixed(1) : String(Math.round(n)), unit];
}

export function bytes(n) {
  for (const unit of ['B', 'kB', 'MB', 'GB']) {
    if (n < 1000 || unit === 'GB') return `${n < 10 && unit !== 'B' ? n.toFixed(1) : Math.round(n)} ${unit}`;
    n /= 1000;
  }
}

export class Refused extends Error {
  constructor(status, code, message, field) { super(message); this.status = status; this.code = code; this.field = field; }
}

/* The scheduler that serves this page says nothing. */
export class Silent extends Error {
  constructor() { super(`${state.self || 'The scheduler'} is not responding. Try again later.`); }
}

const ASK_MS = 20000, ACT_MS = 120000;

/* A machine that is gone refuses no connection: without an end to the waiting the page would show its last figures for ever. */
async function ask(url, options) {
  try {
    const answer = await fetch(url, { ...options, signal: AbortSignal.timeout(options.method === 'GET' ? ASK_MS : ACT_MS) });
    return [answer, await answer.text()];
  } catch { throw new Silent(); }
}

/* What the scheduler could not reach is told on top of the page. Version 1 answers for one node only. */
function noteMissing(path, answer) {
  state.missing = answer.missing_nodes ?? state.missing;
  if (path.startsWith('/api/v2/') && answer.missing_shards?.length) state.missingShards = answer.missing_shards;
  return answer;
}

/* Requests that share this header are one line of the audit log. */
export const newAction = () => ({ 'Postrider-Action': crypto.getRandomValues(new Uint32Array(4)).join('-') });

export async function call(path, body, method = body ? 'POST' : 'GET', moreHeaders = {}) {
  const token = sessionStorage.getItem('token');
  const headers = { Accept: 'application/json', ...token && { Authorization: `Bearer ${token}` }, ...moreHeaders };
  if (body) headers['Content-Type'] = 'application/json';
  const [answer, text] = await ask(path, { method, headers, body: body && JSON.stringify(body) });
  if (answer.status === 204) return null;
  if (answer.ok) return answer.headers.get('Content-Type').startsWith('application/json') ? noteMissing(path, JSON.parse(text)) : text;
  let error = {};
  try { error = noteMissing(path, JSON.parse(text)).error || {}; } catch { /* not ours: a proxy's page */ }
  throw new Refused(answer.status, error.code || '', error.message || `HTTP ${answer.status}`, error.field);
}

/* "a, b, c and 97 more" */
export const some = names => names.length > 6 ? `${names.slice(0, 5).join(', ')} and ${names.length - 5} more` : names.join(', ');

/* Why an answer is not whole; empty if it is. */
export function gap({ missing_shards: shards }) {
  if (!shards?.length) return '';
  return state.tenantOnly ? 'A part of the service is not responding' : `Shard${shards.length > 1 ? 's' : ''} ${some(shards)} ${shards.length > 1 ? 'do' : 'does'} not answer`;
}

/* whole: gives all objects of the list for its CSV, if the table shows only some; false: the list has a button elsewhere. */
export function table(kind, heads, rows, whole) {
  const made = h('table', { class: kind }, h('thead', {}, h('tr', {}, heads.map(([text, c]) => h('th', { class: c || null, scope: 'col' }, text)))), h('tbody', {}, rows));
  const name = heads[0][0].toLowerCase().replace(/\W+/g, '-');
  if (whole !== false) made.append(h('caption', {}, csvButton(name, whole ?? (() => shownRows(made)))));
  return made;
}

/* Replacing a table must not take the focus away from whoever walks through it by keyboard. */
export function replaceTable(box, content) {
  const at = document.activeElement && box.contains(document.activeElement) ? document.activeElement.dataset.dest : null;
  box.replaceChildren(content);
  if (at) box.querySelector(`[data-dest="${CSS.escape(at)}"]`)?.focus();
}

export function mini(parts, total, label) {
  let x = 0;
  /* Neighbours of a kind are one shape: seams between them would show. */
  parts = parts.reduce((out, [kind, n]) => {
    if (out.length && out[out.length - 1][0] === kind) out[out.length - 1][1] += n; else out.push([kind, n]);
    return out;
  }, []);
  const svg = h('svg', { class: 'mini', 'shape-rendering': 'crispEdges', viewBox: `0 0 ${total || 1} 10`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label });
  for (const [kind, n] of parts) {
    if (n > 0) svg.append(h('rect', { class: kind, x, width: n, y: 0, height: 10 }));
    x += n;
  }
  return svg;
}

export function open(title, ...content) {
  $('drawer-title').textContent = plain(title);
  $('drawer-body').replaceChildren(...content.flat().filter(Boolean).map(plain));
  if (!$('drawer').open) $('drawer').showModal();
}

/* What had the focus has just been replaced. */
export function show(title, ...content) {
  open(title, ...content);
  $('drawer-title').focus();
}

export const facts = pairs => h('dl', { class: 'facts' }, pairs.filter(p => p && p[1] !== '' && p[1] !== null && p[1] !== undefined).flatMap(([k, v]) => [h('dt', {}, k), h('dd', {}, v)]));

export async function attempt(form, said, work) {
  for (const b of form.querySelectorAll('button')) b.disabled = true;
  try { said.textContent = plain(await work()); } catch (e) { said.textContent = plain(e.message); }
  for (const b of form.querySelectorAll('button')) b.disabled = false;
}
