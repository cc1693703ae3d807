/* node.cjs ACTION: the unmodified clients for Node.js, used as their manuals show. The order comes as JSON on standard input. */
const order = JSON.parse(require('fs').readFileSync(0, 'utf8'));
const file = Buffer.from(order.file || '', 'base64');

function ghost() {
  const Client = require(`${order.ghost}/core/server/services/lib/mailgun-client.js`);
  const bulkEmail = { mailgun: { apiKey: order.secret, domain: 'shop.example', baseUrl: `${order.url}/v3` } };
  const context = { config: { get: key => ({ bulkEmail })[key] }, settings: { get: () => null } };
  return { client: new Client(context), context };
}

const actions = {
  async mailgun() {
    const Mailgun = require('mailgun.js').default;
    const client = new Mailgun(require('form-data')).client({ username: 'api', key: order.secret, url: order.url });
    const answer = await client.messages.create('shop.example', {
      from: `${order.author} <news@shop.example>`,
      to: order.people.map(p => `"${p.name}" <${p.address}>`),
      subject: 'Für %recipient.name%',
      text: 'Code %recipient.code%',
      'recipient-variables': JSON.stringify(Object.fromEntries(order.people.map(p => [p.address, p]))),
      attachment: [{ filename: order.filename, data: file }],
    });
    return answer.id;
  },

  async sendgrid() {
    const mail = require('@sendgrid/mail');
    mail.setApiKey(order.secret);
    mail.client.setDefaultRequest('baseUrl', order.url);
    const [answer] = await mail.send({
      from: { name: order.author, email: 'news@shop.example' },
      personalizations: order.people.map(p => ({ to: { name: p.name, email: p.address }, substitutions: { name: p.name, code: p.code } })),
      subject: 'Für {{name}}',
      text: 'Code {{code}}',
      attachments: [{ filename: order.filename, content: order.file }],
    });
    return answer.headers['x-message-id'];
  },

  async tracking() {
    const Mailgun = require('mailgun.js').default;
    const client = new Mailgun(require('form-data')).client({ username: 'api', key: order.secret, url: order.url });
    const mail = require('@sendgrid/mail');
    mail.setApiKey(order.secret);
    mail.client.setDefaultRequest('baseUrl', order.url);
    const message = { from: 'news@shop.example', subject: 'News', html: '<a href="https://shop.example/">Shop</a>' };
    const { opens, clicks } = order;
    await client.messages.create('shop.example', { ...message, to: `mailgun.${order.to}`, 'o:tracking-opens': opens, 'o:tracking-clicks': clicks });
    const trackingSettings = { openTracking: { enable: opens }, clickTracking: { enable: clicks, enableText: false } };
    return mail.send({ ...message, to: `sendgrid.${order.to}`, trackingSettings });
  },

  mailgunTemplate() {
    const Mailgun = require('mailgun.js').default;
    const client = new Mailgun(require('form-data')).client({ username: 'api', key: order.secret, url: order.url });
    const message = { from: 'news@shop.example', to: order.to, template: order.template };
    return client.messages.create('shop.example', { ...message, 't:variables': JSON.stringify(order.values) });
  },

  sendgridTemplate() {
    const mail = require('@sendgrid/mail');
    mail.setApiKey(order.secret);
    mail.client.setDefaultRequest('baseUrl', order.url);
    return mail.send({ from: 'news@shop.example', to: order.to, templateId: order.template, dynamicTemplateData: order.values });
  },

  async sendgridCalls() {
    const client = require('@sendgrid/client');
    client.setApiKey(order.secret);
    client.setDefaultRequest('baseUrl', order.url);
    const answers = [];
    for (const [method, path, body] of order.calls) {
      const [{ statusCode }, answer] = await client.request({ method, url: `/v3/${path}`, body });
      answers.push([statusCode, answer || null]);
    }
    return answers;
  },

  verify() {
    const verifier = new (require('@sendgrid/eventwebhook').EventWebhook)();
    const key = verifier.convertPublicKeyToECDSA(order.key);
    return order.posts.map(p => verifier.verifySignature(key, p.body, p.signature, p.timestamp));
  },

  newsletter() {
    const values = p => ({ code: p.code, list_unsubscribe: `https://shop.example/u/${p.code}` });
    const message = { id: order.id, from: `"${order.author}" <news@shop.example>`, subject: 'News', tags: ['bulk-email'], track_opens: true };
    return ghost().client.send(
      { ...message, html: '<p style="width:100%">%%{code}%%</p>', plaintext: 'Code %%{code}%%', perRecipientMessageId: order.own_ids },
      Object.fromEntries(order.people.map(p => [p.address, values(p)])),
      ['html', 'plaintext'].map(format => ({ format, regexp: /%%\{code\}%%/g, id: 'code' })),
    );
  },

  async events() {
    const { fetchMailgunEvents } = require(`${order.ghost}/core/server/services/email-analytics/fetch-mailgun-events.js`);
    const events = [];
    await fetchMailgunEvents({ ...ghost().context, tags: ['bulk-email'], begin: new Date(order.begin), batchHandler: more => events.push(...more) });
    return events;
  },

  unsuppress: () => ghost().client.removeBounce(order.address),
};

Promise.resolve(actions[process.argv[2]]()).then(
  result => process.stdout.write(`\n${JSON.stringify(result)}\n`),
  error => {
    console.error(error.error || error);
    process.exitCode = 1;
  },
);
