/* The actions on a campaign's page. Their forms are in the drawer, because the page is drawn anew now and then. */
import { $, call, h, open, state } from '../base.js';
import { bulkForm } from '../bulk.js';
import { allPages, csvButton } from '../csv.js';
import { showStop, suspensionForm } from '../destination.js';
import { query } from './view.js';

const button = (text, onclick, kind = '') =>
  h('button', { type: 'button', class: `small ${kind}`, 'data-dest': text, onclick }, text);

/* The page shows the result when the drawer closes. */
const inDrawer = show => () => {
  $('drawer').addEventListener('close', () => dispatchEvent(new Event('hashchange')), { once: true });
  show();
};

const askSuspension = which =>
  open(
    `Suspend ${which.campaign}`,
    h('p', {}, 'Its mail stays in the queue until the suspension ends or the mail expires.'),
    suspensionForm(() => which),
  );

const askCancellation = which =>
  open(
    `Cancel ${which.campaign}`,
    h('p', {}, 'This deletes its queued mail, without bounces. It cannot be undone.'),
    bulkForm(query(which), true),
  );

/* which: the campaign, and the tenant if the page names one. */
export async function campaignActions(which, queued) {
  const { suspensions = [] } = state.tenantOnly ? {} : await call('/api/v2/suspensions');
  const stop = suspensions.find(
    s => s.campaign === which.campaign && (!s.tenant || !which.tenant || s.tenant === which.tenant),
  );
  const stopsAll = stop && !stop.rate && (!stop.tenant || stop.tenant === which.tenant);
  const bounces = query({ ...which, event: 'bounced,bounced_later,expired', limit: 1000 });
  return [
    !state.tenantOnly &&
      queued &&
      !stopsAll &&
      button(
        'Suspend…',
        inDrawer(() => askSuspension(which)),
      ),
    stop &&
      button(
        'Resume…',
        inDrawer(() => showStop(stop)),
      ),
    queued &&
      button(
        'Cancel…',
        inDrawer(() => askCancellation(which)),
        'danger',
      ),
    csvButton(`${which.campaign}-bounces`, allPages(`/api/v2/log/search?${bounces}`, 'events'), 'Export bounces'),
  ];
}
