/* Forms whose fields have the API's names, so that a refusal is shown at its field; text to copy. */
import { attempt, h } from './base.js';

let made = 0;

export const field = (label, name, value, props) =>
  h(
    'label',
    { class: props?.wide ? 'wide' : null },
    label,
    h('input', { name, value, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...props, wide: null }),
  );
export const check = (label, name, checked) =>
  h('label', { class: 'check' }, h('input', { type: 'checkbox', name, checked }), label);
export const choice = (label, name, value, options) =>
  h(
    'label',
    {},
    label,
    h(
      'select',
      { name },
      options.map(([v, text]) => h('option', { value: v, selected: v === value }, text)),
    ),
  );
export const group = (title, ...fields) => h('fieldset', {}, h('legend', {}, title), fields);

/* The field `domains[0].name` belongs to the input `domains[0]`. */
function blame(form, e) {
  const input =
    e.field && [...form.querySelectorAll('[name]')].find(i => e.field === i.name || e.field.startsWith(`${i.name}.`));
  if (!input) return e.message;
  const id = `wrong-${++made}`,
    text = e.message.startsWith(`${e.field}: `) ? e.message.slice(e.field.length + 2) : e.message;
  input.after(h('span', { class: 'wrong', id }, text[0].toUpperCase() + text.slice(1)));
  input.setAttribute('aria-invalid', 'true');
  input.setAttribute('aria-describedby', id);
  input.closest('details')?.setAttribute('open', '');
  input.focus();
  return e.summary ?? 'Nothing was changed.';
}

/* The tick holds for the names as they were typed. */
function offerNewName(form, e) {
  const text = `Nothing was changed: ${e.message}`;
  if (form.elements.new_name) return text;
  const box = check('The name is right: use it anyway', 'new_name', false);
  form.querySelector('.buttons').before(box);
  form.addEventListener('input', ({ target }) => ['new_name', 'reason', 'for'].includes(target.name) || box.remove());
  return text;
}

/* work(value, button) gets a function from a field's name to its value, and the value of the button that was
 * pressed. */
export function form(work, ...content) {
  const said = h('p', { class: 'said', role: 'status' });
  const value = name => {
    const input = f.elements.namedItem(name);
    if (!input) return undefined;
    return input.type === 'checkbox' ? input.checked : input.value.trim() || null;
  };
  const f = h(
    'form',
    {
      class: 'act fields',
      onsubmit: async event => {
        const focused = document.activeElement;
        event.preventDefault();
        for (const old of f.querySelectorAll('.wrong')) old.remove();
        for (const input of f.querySelectorAll('[aria-invalid]'))
          ['aria-invalid', 'aria-describedby'].forEach(a => input.removeAttribute(a));
        await attempt(f, said, () =>
          work(value, event.submitter?.value).then(
            text => text || '',
            e => (e.code === 'unknown_name' ? offerNewName(f, e) : blame(f, e)),
          ),
        );
        if (f.isConnected && !f.contains(document.activeElement)) focused.focus();
      },
    },
    ...content,
    said,
  );
  return f;
}

export const buttons = (...list) =>
  h(
    'div',
    { class: 'buttons' },
    list.filter(Boolean).map(([text, kind, value]) => h('button', { class: kind || null, value }, text)),
  );

/* Browsers offer the clipboard only by HTTPS and on loopback. */
export function copyable(text, what) {
  const code = h('code', {}, text);
  const button = h(
    'button',
    {
      type: 'button',
      'aria-label': `Copy ${what}`,
      onclick: async () => {
        getSelection().selectAllChildren(code);
        const done =
          (await navigator.clipboard?.writeText(text).then(
            () => true,
            () => false,
          )) || document.execCommand('copy');
        button.textContent = done ? 'Copied' : 'Selected';
        setTimeout(() => {
          button.textContent = 'Copy';
        }, 2000);
      },
    },
    'Copy',
  );
  return h('div', { class: 'copy' }, code, button);
}
