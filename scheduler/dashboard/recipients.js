/* The recipients of a queued message, each with its own state and reply. */
import { h, table } from './base.js';
import { tag } from './objects.js';

const SHOWN = 50;

export const sameAddress = (a, b) => a.toLowerCase() === b.toLowerCase();

/* The one that a search has found. */
export const foundIn = m =>
  m.recipients.find(r => r.selected) ?? m.recipients.find(r => r.status === 'pending') ?? m.recipients[0];

function stateOf(m, r) {
  if (r.status !== 'pending') return r.status;
  if (r.held || m.state === 'held') return 'held';
  return r.suppressed && r.suppressed !== 'unknown' ? 'suppressed' : r.diagnostic ? 'deferred' : 'queued';
}

export const recipientFact = (m, r) =>
  h('p', { class: 'fact' }, `${r.address}: ${stateOf(m, r)}${r.diagnostic ? `, ${r.diagnostic}` : ''}`);

/* The reason for a wait quotes the reply to one of the recipients, without saying which. */
export function withoutReplies(wait, m) {
  if (m.recipients.length < 2) return wait;
  const quoted = m.recipients.map(r => `; last reply: ${r.diagnostic}`).filter(text => wait.why.includes(text));
  const longest = quoted.reduce((a, b) => (b.length > a.length ? b : a), '');
  return { ...wait, why: longest.endsWith(': ') ? wait.why : wait.why.replace(longest, '') };
}

export function recipientTable(m) {
  const row = r =>
    h(
      'tr',
      {},
      h('td', {}, r.address, h('p', { class: 'why' }, r.diagnostic)),
      h('td', { class: 'n' }, tag(stateOf(m, r))),
    );
  const heading = m.recipients.length > SHOWN ? `The first ${SHOWN} of ${m.recipients.length} recipients` : 'Recipient';
  return table('recipients', [[heading], ['State', 'n']], m.recipients.slice(0, SHOWN).map(row), () => m.recipients);
}
