/* Postrider's dashboard: plain JavaScript on the public admin API, no build step, nothing from elsewhere. All text that came
 * by mail or from other servers goes into the page as text nodes, never as markup. Here: which page is shown, and when it is asked for
 * again. */
import { $, call, clock, may, plain, plural, Refused, Silent, some, state } from './base.js';
import { cluster, inbox } from './cluster.js';
import { events, messages, showMessage } from './messages.js';
import { drawSilence, overview } from './overview.js';
import { fieldOf, searchFor } from './search.js';
import { askToken } from './signin.js';
import { suppressions } from './suppressions.js';
import { askStop } from './suspensions.js';

/* Loaded when it is first shown. */
const deliverability = async params => (await import('./deliverability/page.js')).deliverability(params);
const campaigns = async params => (await import('./campaigns.js')).campaigns(params);
const tenants = async params => (await import('./tenants.js')).tenants(params);
const account = async params => (await import('./tenants.js')).account(params);
const pages = { overview: [overview, 2500], deliverability: [deliverability, 30000], campaigns: [campaigns, 5000], messages: [messages, 0], tenants: [tenants, 5000], account: [account, 10000], suppressions: [suppressions, 0], events: [events, 1000], cluster: [cluster, 4000], inbox: [inbox, 2000] };
const CUSTOMER_TABS = ['account', 'deliverability', 'campaigns', 'messages', 'suppressions'];
const OPERATOR_TABS = [...document.querySelectorAll('.tabs a:not([hidden])')].map(a => a.dataset.page);
const LEARN_MS = 15000;
let timer = 0, turn = 0;

function route() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split('?');
  const allowed = state.customer ? CUSTOMER_TABS : state.tenantOnly ? ['deliverability'] : Object.keys(pages).filter(p => p !== 'account');
  return { page: allowed.includes(path) ? path : allowed[0], params: new URLSearchParams(query) };
}

const ifAllowed = path => call(path).catch(e => { if (e.code !== 'operators_only') throw e; });

/* Who takes part: asked again now and then, since members come and go while the page is open. */
async function learn() {
  if (Date.now() - state.learnt < LEARN_MS) return;
  const status = await ifAllowed('/api/v1/status');
  state.role = status ? (await call('/api/v2/caller')).role : '';
  $('suspend').hidden = !may('operator');
  $('tenant-new').hidden = !may('admin');
  $('suppression-new').hidden = !!status && !may('operator');
  /* Without customers.self_service, a tenant's credential opens one page. */
  const customer = !status && (await ifAllowed('/api/v2/credentials?limit=1'))?.credentials[0].tenant || '';
  if (state.tenantOnly !== !status || state.customer !== customer) {
    state.tenantOnly = !status;
    state.customer = $('where').textContent = customer;
    document.querySelector('.tabs').hidden = $('find').hidden = !status && !customer;
    for (const a of document.querySelectorAll('.tabs a')) a.hidden = !(customer ? CUSTOMER_TABS : OPERATOR_TABS).includes(a.dataset.page);
    showPage();
  }
  if (!status) { state.learnt = Infinity; return; }
  const known = status.cluster ? await call('/api/v1/cluster?members').catch(() => null) : null;
  state.clustered = status.cluster;
  state.self = status.node;
  state.nodes = known && known.members.length ? known.members.map(m => m.name) : [status.node];
  state.learnt = Date.now();
  $('where').textContent = known ? `${plural(state.nodes.length, 'node')}, seen from ${status.node}` : status.node;
  document.querySelector('.tabs [data-page=inbox]').hidden = !status.inbox;
}

/* What was shown before stays readable, and says how old it is. */
function tellSilence(silent) {
  document.body.classList.toggle('stale', silent);
  if (!silent) { state.heard = Date.now(); return ''; }
  if (state.tenantOnly) return 'The service is not responding. The dashboard retries automatically.';
  drawSilence(state.heard);
  const others = state.clustered && state.nodes.length > 1 ? `, or open the dashboard on another node: ${some(state.nodes.filter(n => n !== state.self))}` : '';
  return `${state.self || 'The scheduler'} is not responding${state.heard ? `; the data shown is from ${clock(state.heard)}` : ''}. Check that it is running${others}. The dashboard retries automatically.`;
}

/* One turn at a time: a slow answer delays the next question, and what belongs to a page that was left is dropped. */
export async function tick() {
  clearTimeout(timer);
  const mine = ++turn;
  let trouble = '', silent = false, stranger = null;
  state.missingShards = [];
  try {
    if (!document.hidden) {
      await learn();
      const { page, params } = route(), [work] = pages[page];
      if (mine === turn) await work(params);
    }
  } catch (e) {
    silent = e instanceof Silent;
    if (e.status === 401 || e.status === 403 && !state.learnt) stranger = e;
    trouble = stranger ? 'Sign in to see this page.' : e instanceof Refused ? e.message : 'The dashboard ran into an error. Reload the page.';
    if (!(e instanceof Refused || silent)) console.error(e);
  }
  if (mine !== turn) return; /* this also drops the refusal of an earlier token */
  if (stranger) askToken(stranger);
  if (!document.hidden) trouble = tellSilence(silent) || trouble;
  const absent = [state.missing.length && `from ${some(state.missing)}`,
    state.missingShards.length && `for shard${state.missingShards.length > 1 ? 's' : ''} ${some(state.missingShards)}`].filter(Boolean);
  if (!trouble && absent.length) trouble = `No answer ${absent.join(' or ')}: figures and lists may be incomplete.`;
  $('trouble').hidden = !trouble;
  $('trouble').textContent = plain(trouble);
  const [, every] = pages[route().page];
  if (every || trouble) timer = setTimeout(tick, every || 3000);
}

/* After a change: also the pages that otherwise keep what they show. */
export function redraw() {
  state.changes++;
  return tick();
}

function showPage() {
  const { page } = route();
  for (const s of document.querySelectorAll('main > section')) s.hidden = s.dataset.page !== page;
  for (const a of document.querySelectorAll('.tabs a')) a.dataset.page === page ? a.setAttribute('aria-current', 'page') : a.removeAttribute('aria-current');
  document.title = page === 'overview' ? 'Postrider' : `${document.querySelector('.tabs [aria-current]').textContent} – Postrider`;
}

function turnTo() {
  showPage();
  tick();
}

export function start() {
  state.learnt = 0;
  $('sign-out').hidden = !sessionStorage.getItem('token');
  turnTo();
}

function search(typed) {
  const next = `#/messages?${searchFor(typed)}`;
  if (location.hash === next) tick(); else location.hash = next;
}

$('find').addEventListener('submit', e => {
  e.preventDefault();
  const q = $('q').value.trim();
  if (!q) return;
  if (/^[0-9A-Za-z]{16}$/.test(q)) { showMessage(q); return; }
  search([[fieldOf(q), q]]);
});
$('filter').addEventListener('submit', e => {
  e.preventDefault();
  search([...new FormData(e.target)]);
});
$('drawer-close').addEventListener('click', () => $('drawer').close());
$('drawer').addEventListener('click', e => { if (e.target === $('drawer') && e.offsetX < 0) $('drawer').close(); });
$('drawer').addEventListener('close', () => { if (!$('drawer').open) $('drawer-body').replaceChildren(); }); /* it may have shown a secret */
document.querySelector('.skip').addEventListener('click', e => { e.preventDefault(); $('main').focus(); }); /* the fragment holds the view */
$('sign-out').addEventListener('click', () => { sessionStorage.removeItem('token'); location.reload(); });
$('suspend').addEventListener('click', askStop);

document.addEventListener('keydown', e => {
  if (e.key === '/' && !e.ctrlKey && !e.metaKey && !/^(INPUT|SELECT|TEXTAREA)$/.test(document.activeElement.tagName)) { e.preventDefault(); $('q').select(); }
});
document.addEventListener('visibilitychange', () => { if (!document.hidden) tick(); });
addEventListener('hashchange', () => { if ($('drawer').open) $('drawer').close(); $('acting').hidden = true; turnTo(); });
start();
