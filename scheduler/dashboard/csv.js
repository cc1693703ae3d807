/* Any list as a file for spreadsheets. Columns and cells follow the same rules as the command's -o csv. */
import { call, h, open } from './base.js';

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

export function allPages(path, member) {
  return async () => {
    const url = new URL(path, location.href),
      rows = [];
    for (;;) {
      const page = await call(url.pathname + url.search);
      if (page.missing_shards?.length) throw new Error('A part of the queue is not responding. Try again later.');
      for (const row of page[member]) rows.push(row);
      if (!page.next) return rows;
      url.searchParams.set('cursor', page.next);
    }
  };
}

/* The rows of a table as it is shown. */
export function shownRows(table) {
  const heads = [...table.tHead.rows[0].cells].map(th => th.textContent);
  const pairs = tr => [...tr.cells].map((td, i) => [heads[i], td.innerText.replace(/\s+/g, ' ').trim()]);
  return [...table.tBodies[0].rows].map(tr => Object.fromEntries(pairs(tr).filter(([head]) => head)));
}

/* read() gives a list of objects, or CSV. It is not a plain link, because requests may need the token. */
export function csvButton(name, read, label = 'CSV') {
  const onclick = async ({ target }) => {
    if (target.textContent !== label) return;
    target.textContent = 'Exporting…';
    try {
      const list = await read();
      const href = URL.createObjectURL(new Blob(Array.isArray(list) ? linesOf(list) : [list], { type: 'text/csv' }));
      h('a', { href, download: `postrider-${name}.csv` }).click();
      setTimeout(() => URL.revokeObjectURL(href), 60000);
    } catch (e) {
      open('The export failed', h('p', {}, e.message));
    }
    target.textContent = label;
  };
  return h(
    'button',
    { type: 'button', class: 'small csv', 'data-dest': `csv ${name}`, title: 'Download the whole list', onclick },
    label,
  );
}
