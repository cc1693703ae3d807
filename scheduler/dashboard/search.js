/* What was typed into a search, and why it may find nothing. The scheduler reads the spellings of an address. */
import { call } from './base.js';

/* typed: pairs of a field's name and its text. */
export const searchFor = typed =>
  new URLSearchParams(typed.map(([name, text]) => [name, text.trim()]).filter(([, text]) => text));

/* The field in which the search box looks for this. A word without a dot is a provider or a next hop. */
export function fieldOf(text) {
  if (text.includes('@')) return 'recipient';
  return /[[:]/.test(text) || !text.includes('.') ? 'destination' : 'domain';
}

/* Empty, unless the tenant or campaign is one that nothing knows. */
export async function whyUnknown({ tenant, campaign }) {
  if (!tenant && !campaign) return '';
  const names = searchFor(Object.entries({ tenant: tenant ?? '', campaign: campaign ?? '' }));
  const { message } = await call(`/api/v2/names?${names}`).catch(() => ({}));
  return message ? message[0].toUpperCase() + message.slice(1) : '';
}
