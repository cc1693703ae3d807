/* An application that uses only generated clients. test_generated_client.py runs it beside them, and publishes the DNS
 * records that it prints. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Api as Admin } from './admin.js';
import { Api as Inject } from './inject.js';

const [adminUrl, injectUrl, token, key] = process.argv.slice(2);
const client = (Api, baseUrl, secret) =>
  new Api({ baseUrl, securityWorker: () => ({ headers: { Authorization: `Bearer ${secret}` } }) }).api;
const operator = client(Admin, adminUrl, token);

const { data: tenant } = await operator.createTenant({
  name: 'shop',
  domains: [{ name: 'shop.example', selector: 'own', private_key: key }],
  credentials: [{}],
});
console.log(JSON.stringify(tenant.domains[0].records));
await once(process.stdin, 'data');
assert.equal((await operator.verifyDomain('shop.example', {})).data.state, 'verified');
await operator.changeSuspension({ action: 'suspend', destination: 'dest.example' });

const sender = client(Inject, injectUrl, tenant.credentials[0].secret);
const shop = client(Admin, adminUrl, tenant.credentials[0].secret);
const sent = { spring: [], other: [] };
for (let i = 0; i < 66; i++) {
  const campaign = i < 60 ? 'spring' : 'other';
  const { data } = await sender.send({
    from: 'news@shop.example',
    to: [`u${i}@dest.example`],
    subject: 'News',
    text: 'Hello',
    campaign,
  });
  sent[campaign].push(data.messages[0].id);
}

async function listed(query) {
  const { data } = await shop.listMessages({ ...query, limit: 7 });
  assert.deepEqual(data.missing_shards, []);
  return [...data.messages.map(m => m.id), ...(data.next ? await listed({ ...query, cursor: data.next }) : [])];
}

assert.deepEqual(await listed({ campaign: 'spring' }), sent.spring.sort());
assert.equal((await shop.actOnMessages({ action: 'delete', filter: { campaign: 'spring' } })).data.changed, 60);
assert.deepEqual(await listed({}), sent.other.sort());
