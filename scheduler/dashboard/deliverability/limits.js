/* A provider's limits as they are now, whatever period the page shows. */
import { call, facts, h, state } from '../base.js';
import { destinationNamed, showDestination } from '../destination.js';
import { FIRST_SOURCES, paceFacts, sourceTable } from '../pace.js';
import { note, panel } from './panels.js';

const DESTINATIONS = 3;

/* With sites a provider is one destination; otherwise each of its domains is one. */
export async function learnedLimits({ scope: { provider, source } }) {
  if (!provider || state.tenantOnly) return null;
  const lists = await Promise.all(
    [`names=${encodeURIComponent(provider)}`, 'top=100'].map(query => call(`/api/v2/destinations?${query}`)),
  );
  const names = new Set(
    lists
      .flatMap(a => a.destinations)
      .filter(d => d.provider === provider)
      .map(d => d.destination),
  );
  const found = (
    await Promise.all([...names].slice(0, DESTINATIONS).map(name => destinationNamed(name, source)))
  ).filter(d => d.sources);
  return (
    found.length > 0 &&
    panel(
      'learned',
      'Current limits',
      null,
      found.flatMap(d => [
        facts([
          [
            'Destination',
            h(
              'button',
              {
                class: 'link',
                type: 'button',
                'data-dest': d.destination,
                onclick: () => showDestination(d.destination),
              },
              d.destination,
            ),
          ],
          ...paceFacts(d),
        ]),
        sourceTable(d.sources.slice(0, FIRST_SOURCES)),
        d.sources.length > FIRST_SOURCES && note('Open the destination to see all sources.'),
      ]),
    )
  );
}
