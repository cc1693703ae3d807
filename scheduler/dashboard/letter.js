/* A message as its reader saw it, and sending it again. */
import { bytes, call, facts, h, may, moment, show, state } from './base.js';
import { opener } from './confirm.js';
import { buttons, field, form } from './forms.js';

const pathOf = id => `/api/v2/messages/${encodeURIComponent(id)}`;

/* The page's own policy would take the letter's styles, so a page of its own puts it into a sandbox. */
function frame(html) {
  const outer = h('iframe', { class: 'letter', src: 'frame.html', sandbox: 'allow-scripts', title: 'The letter' });
  outer.addEventListener('load', () => outer.contentWindow.postMessage(html, '*'), { once: true });
  return outer;
}

async function showLetter(id, back) {
  const actions = h('div', { class: 'actions' }, opener('Back', 'back', back));
  try {
    const l = await call(`${pathOf(id)}/letter`);
    show(
      l.subject || id,
      facts([
        ['From', l.from],
        ['To', l.to],
        ['Cc', l.cc],
        ['Date', l.date],
        ['Attachments', l.attachments.map(a => `${a.name || a.type} (${bytes(a.size)})`).join(', ')],
        ['Kept until', l.kept_until_ms && moment(l.kept_until_ms)],
      ]),
      l.html ? frame(l.html) : h('pre', { class: 'letter' }, l.text),
      l.html && h('p', { class: 'why' }, 'Remote pictures are not loaded, and links lead nowhere.'),
      actions,
    );
  } catch (e) {
    show(id, h('p', { class: 'trouble', role: 'alert' }, e.message), actions);
  }
}

function askResend(id, back, showMessage) {
  show(
    `Send ${id} again`,
    h('p', {}, "It leaves as a new message, under today's rules."),
    form(
      async value => {
        const body = { to: value('to') || undefined, reason: value('reason') };
        await showMessage((await call(`${pathOf(id)}/resend`, body)).id);
      },
      field('To another address (optional)', 'to', null, { wide: true }),
      field('Reason (optional)', 'reason', null, { wide: true, maxlength: 200 }),
      buttons(['Send again', 'main', 'confirm']),
    ),
    h('div', { class: 'actions' }, opener('Back', 'back', back)),
  );
}

/* back: shows the message's history again. */
export const letterActions = (id, isQueued, back, showMessage) =>
  h(
    'div',
    { class: 'actions' },
    opener('Show the letter', 'letter', () => showLetter(id, back)),
    !isQueued &&
      !state.tenantOnly &&
      may('operator') &&
      opener('Send again', 'resend', () => askResend(id, back, showMessage)),
  );
