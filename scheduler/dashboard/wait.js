/* The scheduler's answer to why mail waits, until when, and what cures it. */
import { call, facts, h, plural, span } from './base.js';
import { query, when } from './deliverability/view.js';

const MINUTE_MS = 60000;
const withCode = text => text.split('`').map((part, i) => (i % 2 ? h('code', {}, part) : part));

export const askWait = about =>
  call(`/api/v2/wait?${query(about)}`).catch(e => ({ reason: 'unknown', why: `The reason is unknown: ${e.message}` }));

function expected({ expected_ms, latest_ms, unknown_messages }) {
  if (!latest_ms) return 'cannot be estimated';
  const left = latest_ms - Date.now();
  return [
    !expected_ms && 'unknown; at the latest ',
    left > MINUTE_MS ? `${when(latest_ms / 1000)}, in ${span(left)}` : 'within a minute',
    unknown_messages > 0 && `; unknown for ${plural(unknown_messages, 'message')}`,
  ];
}

export const waitView = (wait, label = 'Expected end') =>
  h(
    'div',
    { class: 'wait' },
    h('p', { class: 'fact' }, withCode(wait.why)),
    facts([[label, h('b', {}, expected(wait))], wait.cure && ['What to do', h('span', {}, withCode(wait.cure))]]),
  );
