/* Asks for a token, and keeps it only if the scheduler takes it. */
import { start } from './app.js';
import { $, call, h, open } from './base.js';
import { buttons, field, form } from './forms.js';

const wrong = text => Object.assign(new Error(text), { field: 'token', summary: 'You are not signed in.' });

async function signIn(token) {
  if (!/^[ -~]+$/.test(token ?? '')) throw wrong('this is not a token: copy it again');
  try {
    await call('/api/v2/caller', null, 'GET', { Authorization: `Bearer ${token}` });
  } catch (e) {
    const isTenant = e.code === 'operators_only';
    if (!isTenant) throw e.status === 401 || e.status === 403 ? wrong(e.message) : e;
  }
  sessionStorage.setItem('token', token);
  $('drawer').close();
  start();
}

export function askToken(refusal) {
  if ($('drawer').open) return;
  open(
    'Sign in',
    sessionStorage.getItem('token') && h('p', { class: 'trouble' }, `You have been signed out: ${refusal.message}`),
    h(
      'p',
      {},
      'Enter your token or credential. It is kept until you close this tab. ' +
        "The operator finds a token in the server's data directory, by default in /var/lib/postrider/admin.token.",
    ),
    form(
      value => signIn(value('token')),
      field('Token', 'token', null, { wide: true, type: 'password', required: true }),
      buttons(['Sign in', 'main']),
    ),
  );
  $('drawer').querySelector('[name=token]').focus();
}
