/* Actions on all messages that a search finds. They run in steps, and go on while other tabs of the dashboard are
 * shown. */
import { attempt, call, h, plural, state } from './base.js';

const FILTERS = ['domain', 'recipient', 'sender', 'campaign', 'tenant', 'state'];
const DONE = { hold: 'held', release: 'released', delete: 'deleted' };
const STALLED_MS = 30000;

let running = null;

async function inSteps(body, said) {
  const cursor = {};
  let changed = 0,
    busy = 0,
    rest = '',
    missing = null,
    advanced = Date.now();
  const figures = () => `${plural(changed, 'message')} ${DONE[body.action]}${rest}.`;
  try {
    do {
      const before = JSON.stringify(cursor);
      const step = await call('/api/v2/actions', { ...body, cursor });
      Object.assign(cursor, step.cursor);
      changed += step.changed;
      busy += step.busy;
      missing ??= step.missing_shards;
      rest = step.remaining ? `, at most ${step.remaining.toLocaleString('en')} to go` : '';
      said.textContent = `${figures()} Keep this page open.`;
      if (before !== JSON.stringify(cursor)) advanced = Date.now();
      else if (Date.now() - advanced > STALLED_MS) throw new Error('Some shards make no progress.');
      else await new Promise(resolve => setTimeout(resolve, 500));
    } while (Object.values(cursor).some(Boolean));
    if (missing.length) throw new Error('Some shards did not answer.');
  } catch (e) {
    return `${figures()} The rest is unchanged: repeat the action to finish. (${e.message})`;
  }
  return busy ? `${figures()} Skipped ${busy} in delivery.` : figures();
}

/* null: the search has no filter that actions know. */
export function bulkForm(params, onlyDelete = false) {
  const conditions = [...params].filter(([, value]) => value);
  if (running || !conditions.length || conditions.some(([name]) => !FILTERS.includes(name))) return running;
  const which = conditions.map(condition => condition.join(' ')).join(', ');
  const said = h('p', { class: 'said', role: 'status' });
  const button = (value, text, kind = null) => h('button', { type: 'submit', value, class: kind }, text);
  const onsubmit = async e => {
    e.preventDefault();
    if (!window.confirm(`${e.submitter.textContent} queued messages with ${which}?`)) return;
    const body = {
      action: e.submitter.value,
      filter: Object.fromEntries(conditions),
      reason: new FormData(e.target).get('reason'),
    };
    running = e.target;
    await attempt(e.target, said, () => inSteps(body, said));
    running = null;
  };
  return h(
    'form',
    { class: 'act', id: 'bulk', onsubmit },
    h(
      'label',
      { class: 'wide' },
      `Reason to change all messages with ${which}`,
      h('input', { name: 'reason', required: true, maxlength: 200 }),
    ),
    !state.tenantOnly && !onlyDelete && [button('hold', 'Hold all'), button('release', 'Release all')],
    button('delete', 'Delete all', 'danger'),
    said,
  );
}
