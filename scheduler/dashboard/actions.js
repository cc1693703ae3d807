/* Retry, hold, release and delete: for one message, or for all that a search finds. */
import { call, gap, h, may, mayOrOwns, newAction, number, plural, some } from './base.js';
import { amountOf, confirmAction, opener } from './confirm.js';

const FILTERS = ['domain', 'destination', 'recipient', 'sender', 'campaign', 'tenant', 'state'];
const COUNTS = [
  'matched',
  'recipients',
  'others',
  'expired',
  'changed',
  'changed_recipients',
  'busy',
  'ending',
  'too_soon',
];
const STALLED_MS = 30000,
  PAUSE_MS = 500;
const VERBS = {
  retry: { word: 'Retry', done: 'Retried', effect: 'The next attempt is made now, unless the mail is on hold.' },
  hold: { word: 'Hold', done: 'Held', effect: 'Nothing is sent until you release it.', forOperators: true },
  release: {
    word: 'Release',
    done: 'Released',
    effect: 'It is on hold, and will be sent.',
    needs: 'on hold',
    forOperators: true,
  },
  delete: { word: 'Delete', done: 'Deleted', effect: 'Nobody gets a bounce. This cannot be undone.', final: true },
};

/* The sum of all steps. `failure` says why they ended early. */
async function inSteps(body, progress) {
  const sum = { ...Object.fromEntries(COUNTS.map(name => [name, 0])), selection: {}, missing_shards: [] };
  const cursor = {},
    action = newAction();
  let advanced = Date.now();
  try {
    for (;;) {
      const before = JSON.stringify(cursor);
      const step = await call('/api/v2/actions', body.filter ? { ...body, cursor } : body, 'POST', action);
      for (const name of COUNTS) sum[name] += step[name] ?? 0;
      Object.assign(cursor, step.cursor);
      Object.assign(sum.selection, step.selection);
      sum.missing_shards = [...new Set([...sum.missing_shards, ...(step.missing_shards ?? [])])];
      sum.problem ||= step.problem;
      if (!Object.values(cursor).some(Boolean)) return sum;
      progress(sum);
      if (before !== JSON.stringify(cursor)) advanced = Date.now();
      else if (Date.now() - advanced > STALLED_MS) throw new Error('some shards make no progress');
      else await new Promise(resolve => setTimeout(resolve, PAUSE_MS));
    }
  } catch (failure) {
    return { ...sum, failure };
  }
}

function describe(verb, about, preview) {
  const { matched: messages, recipients, others } = preview;
  if (!messages) {
    const question = gap(preview)
      ? 'It is unknown whether such mail is queued.'
      : `No such mail is ${verb.needs ?? 'queued'} now.`;
    return { question, notes: [about] };
  }
  return {
    question: `${verb.word} ${amountOf({ messages, recipients })}?`,
    button: `${verb.word} ${plural(messages, 'message')}`,
    notes: [about, others > 0 && `This does not affect ${plural(others, 'other recipient')}.`, verb.effect],
  };
}

function outcome(verb, preview, sum) {
  const stopped =
      (sum.failure && `A step has failed: ${sum.failure.message}`) ||
      gap(sum) ||
      (sum.expired > 0 && 'The count is no longer valid'),
    rest = preview.matched - sum.changed - sum.busy - sum.ending - sum.too_soon;
  return [
    sum.changed > 0
      ? `${verb.done} ${amountOf({ messages: sum.changed, recipients: sum.changed_recipients })}.`
      : !stopped && !sum.ending && 'Nothing was changed.',
    sum.ending > 0 &&
      `Already in delivery: ${plural(sum.ending, 'message')}, which may arrive but will not be retried.`,
    sum.busy > 0 && `Skipped ${plural(sum.busy, 'message')} in delivery.`,
    sum.too_soon > 0 && `Skipped ${plural(sum.too_soon, 'message')} whose last attempt is too recent.`,
    !stopped && rest > 0 && `${plural(rest, 'message')} had left the queue or needed no change.`,
    sum.problem && `${sum.problem}.`,
    stopped && `${stopped.replace(/\.$/, '')}, so the action is incomplete. Repeat it to see what is left.`,
  ];
}

/* which: {ids} or {filter}. about: the same in words. */
function askAction(action, which, about, back) {
  const verb = VERBS[action];
  return confirmAction({
    title: `${verb.word} mail`,
    final: verb.final,
    back,
    async count(progress) {
      const preview = await inSteps({ action, ...which, dry_run: true }, sum =>
        progress(`Counting… ${number(sum.matched)} so far.`),
      );
      if (preview.failure) throw preview.failure;
      return preview;
    },
    describe: preview => describe(verb, about, preview),
    async act(preview, reason, progress) {
      const selection = which.filter && preview.selection;
      const sum = await inSteps({ action, ...which, selection, reason }, ({ changed }) =>
        progress(`${verb.done} ${number(changed)} of ${plural(preview.matched, 'message')}. Keep this tab open.`),
      );
      return outcome(verb, preview, sum);
    },
  });
}

function actionButtons(id, actions, suffix, open) {
  const allowed = actions.filter(a => (VERBS[a].forOperators ? may('operator') : mayOrOwns('operator')));
  const button = a => opener(`${VERBS[a].word}${suffix}…`, a, () => open(a), VERBS[a].final && 'danger');
  return allowed.length > 0 && h('div', { class: 'actions', id }, allowed.map(button));
}

/* null: the search has no filter, or one that actions do not know. */
export function searchActions(params) {
  const conditions = [...params].filter(([, value]) => value);
  if (!conditions.length || conditions.some(([name]) => !FILTERS.includes(name))) return null;
  const about =
    `Queued mail with ${conditions.map(condition => condition.join(' ')).join(', ')}.` +
    (params.get('campaign') ? ' To stop its later mail too, suspend or cancel the campaign under Campaigns.' : '');
  const state = params.get('state'),
    actions = !state ? Object.keys(VERBS) : state === 'held' ? ['release', 'delete'] : ['retry', 'hold', 'delete'];
  const filter = action => ({ ...(action === 'release' && { state: 'held' }), ...Object.fromEntries(conditions) });
  return actionButtons('bulk', actions, ' all', a => askAction(a, { filter: filter(a) }, about));
}

export function messageActions(m, back) {
  const waiting = m.recipients.filter(r => r.status === 'pending');
  const held = m.state === 'held',
    actions = [...(held ? [] : ['retry', 'hold']), ...(held || waiting.some(r => r.held) ? ['release'] : []), 'delete'];
  const about = `Message ${m.id}, for ${some(waiting.map(r => r.address))}.`;
  return actionButtons('message-actions', actions, '', a => askAction(a, { ids: [m.id] }, about, back));
}

/* Unlike a retry of its messages, this also ends the destination's back-offs. */
export function flushButton(destination, back) {
  const action = {
    title: `Retry ${destination}`,
    back,
    count: () => call('/api/v2/flush', { destination, dry_run: true }),
    describe: ({ messages }) => ({
      question: `Retry ${amountOf({ messages })} now?`,
      notes: ['This also ends the back-offs of the destination.'],
      button: 'Retry now',
    }),
    async act(_, reason) {
      const answer = await call('/api/v2/flush', { destination, reason });
      return [`Retrying ${amountOf(answer)}.`, gap(answer) && `${gap(answer)}: repeat this later.`];
    },
  };
  return may('operator') && opener('Retry waiting mail…', 'flush', () => confirmAction(action));
}
