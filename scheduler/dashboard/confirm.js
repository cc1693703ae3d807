/* The one way to act on mail: count it, show the numbers, ask, act, and redraw. An action goes on when the drawer is
 * closed, and then reports above the page. */
import { redraw } from './app.js';
import { $, gap, h, plain, plural, show } from './base.js';
import { buttons, field, form } from './forms.js';

export const amountOf = ({ messages, recipients }) =>
  plural(messages, 'message') + (recipients === undefined ? '' : ` to ${plural(recipients, 'recipient')}`);

export const opener = (text, key, onclick, kind = null) =>
  h('button', { type: 'button', class: kind, 'data-dest': key, onclick }, text);

const paragraphs = (texts, props = {}) => texts.filter(Boolean).map(text => h('p', props, text));

function report(said, text) {
  said.textContent = $('acting').textContent = plain(text);
  $('acting').hidden = said.isConnected;
}

function ask(box, action, preview) {
  const { question, button, notes } = action.describe(preview);
  const confirmation = form(
    async value => {
      const said = confirmation.querySelector('.said');
      report(said, 'Working…');
      const texts = await action
        .act(preview, value('reason'), text => report(said, text))
        .catch(e => [`${e.status < 500 ? 'Nothing was changed' : 'The action may be incomplete'}: ${e.message}`]);
      const result = h('p', { class: 'fact', role: 'status', id: 'result', tabindex: -1 });
      box.replaceChildren(result);
      report(result, texts.filter(Boolean).join(' '));
      result.focus();
      redraw();
    },
    field(action.final ? 'Reason' : 'Reason (optional)', 'reason', null, {
      wide: true,
      required: !!action.final,
      maxlength: 200,
    }),
    buttons([button, action.final ? 'danger' : 'main', 'confirm']),
  );
  box.replaceChildren(
    h('p', { class: 'fact' }, question),
    ...paragraphs([gap(preview) && `${gap(preview)}, so these numbers may be too low.`], { class: 'trouble' }),
    ...paragraphs(notes),
    ...(button ? [confirmation] : []),
  );
}

/* action:
 *   title
 *   final: it cannot be undone
 *   back: shows what the drawer had before, if anything
 *   count(progress): gives a preview, and changes nothing
 *   describe(preview): gives {question, notes, button}; no button if there is nothing to do
 *   act(preview, reason, progress): gives the sentences of the result */
export async function confirmAction(action) {
  const counting = h('p', { role: 'status' }, 'Counting…'),
    box = h('div', { id: 'confirm' }, counting);
  show(action.title, box, action.back && h('div', { class: 'actions' }, opener('Back', 'back', action.back)));
  try {
    const preview = await action.count(text => {
      if (!box.isConnected) throw new Error('The drawer has been closed.');
      counting.textContent = text;
    });
    ask(box, action, preview);
    redraw(); /* the list behind it may be older than these numbers */
  } catch (e) {
    box.replaceChildren(h('p', { class: 'trouble', role: 'alert' }, `Nothing was changed: ${e.message}`));
  }
}
