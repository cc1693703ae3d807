/* Any list as a file for spreadsheets. Columns and cells follow the same rules as the command's -o csv. */
import { call, gap, h, moment, open, plural } from './base.js';

const EARLIEST_TIME_MS = 1e12; /* a smaller number of milliseconds is a duration */

/* An apostrophe keeps a spreadsheet from running a formula. Some of them also split at semicolons. */
function cell(text) {
  const safe = text.replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, ' ').replace(/(^|;)([ "]*)(?=[=+\-@])/g, "$1$2'");
  return `"${safe.replaceAll('"', '""')}"`;
}

/* Metadata stays one cell, because senders choose its keys. */
function flatten(value, name = '', row = new Map()) {
  const isObject = value !== null && typeof value === 'object';
  if (Array.isArray(value)) {
    for (const one of value) flatten(one, name, row);
  } else if (isObject && name !== 'metadata') {
    for (const [key, one] of Object.entries(value)) flatten(one, name ? `${name}.${key}` : key, row);
  } else {
    row.set(name, (row.get(name) ? `${row.get(name)}, ` : '') + (isObject ? JSON.stringify(value) : (value ?? '')));
    const time = name.endsWith('_ms') && value >= EARLIEST_TIME_MS && new Date(value).toJSON();
    if (time) flatten(time.slice(0, 19).replace('T', ' '), name.replace(/ms$/, 'utc'), row);
  }
  return row;
}

/* Excel reads UTF-8 only after a byte-order mark. */
function linesOf(objects) {
  const names = new Set();
  for (const o of objects) for (const name of flatten(o).keys()) names.add(name);
  const line = cells => `${cells.map(cell).join()}\r\n`;
  const cellsOf = row => [...names].map(name => row.get(name) ?? '');
  return ['\ufeff', line([...names]), ...objects.map(o => line(cellsOf(flatten(o))))];
}

/* Rows may be missing; the message says why. */
export class Partial extends Error {
  constructor(message, rows) {
    super(message);
    this.rows = rows;
  }
}

function lackOf(page) {
  if (gap(page)) return `${gap(page)}.`;
  if (page.on === false) return 'The event log is off.';
  if (page.behind) return 'This node is not up to date: the latest events may be missing.';
  return page.aged ? `The event log lacks events from before ${moment(page.whole_ms ?? page.since_ms)}.` : '';
}

/* convert: from the objects of all pages to the rows of the file. */
export function allPages(path, member, convert = objects => objects) {
  return async () => {
    const url = new URL(path, location.href),
      objects = [];
    let lack = '';
    for (;;) {
      const page = await call(url.pathname + url.search);
      lack ||= lackOf(page);
      for (const one of page[member]) objects.push(one);
      if (!page.next) break;
      url.searchParams.set('cursor', page.next);
    }
    if (lack) throw new Partial(lack, convert(objects));
    return convert(objects);
  };
}

/* The rows of a table as it is shown. */
export function shownRows(table) {
  const heads = [...table.tHead.rows[0].cells].map(th => th.textContent);
  const pairs = tr => [...tr.cells].map((td, i) => [heads[i], td.innerText.replace(/\s+/g, ' ').trim()]);
  return [...table.tBodies[0].rows].map(tr => Object.fromEntries(pairs(tr).filter(([head]) => head)));
}

function save(name, list) {
  const href = URL.createObjectURL(new Blob(Array.isArray(list) ? linesOf(list) : [list], { type: 'text/csv' }));
  h('a', { href, download: `postrider-${name}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

function offerPart(name, { message, rows }) {
  const onclick = () => save(`${name}-incomplete`, rows);
  open(
    'The export is incomplete',
    h('p', { class: 'fact' }, message),
    rows.length
      ? h('button', { type: 'button', id: 'export-part', onclick }, `Download the ${plural(rows.length, 'row')} found`)
      : h('p', {}, 'No rows were found, so there is no file.'),
  );
}

/* read() gives a list of objects, or CSV. It is not a plain link, because requests may need the token. */
export function csvButton(name, read, label = 'CSV') {
  const onclick = async ({ target }) => {
    if (target.textContent !== label) return;
    target.textContent = 'Exporting…';
    try {
      const list = await read();
      if (list.length) save(name, list);
      else open('Nothing to export', h('p', {}, 'The list is empty.'));
    } catch (e) {
      if (e instanceof Partial) offerPart(name, e);
      else open('The export failed', h('p', {}, e.message));
    }
    target.textContent = label;
  };
  return h(
    'button',
    { type: 'button', class: 'small csv', 'data-dest': `csv ${name}`, title: 'Download the whole list', onclick },
    label,
  );
}
