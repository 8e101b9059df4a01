import { newCa } from '../../../../daemon/api/testing/certificates.ts';
import type { Answer } from '../../../../daemon/api/testing/http.ts';
import { comparable } from '../differences.ts';
import { type Survey, startNeighbour, webhookConfig, whoIs, writeFile } from './survey.ts';

const user = { username: 'u', uid: '1', groups: ['g'], extra: { a: ['b'] } };

/** What the webhook says of a token, or of a user's request. A number is the code that it fails with; `late` fails once. */
const statuses: Readonly<Record<string, object | number>> = {
  known: { authenticated: true, user },
  nameless: { authenticated: true },
  elsewhere: { authenticated: true, user, audiences: ['x'] },
  unknown: { authenticated: false, user },
  explained: { error: 'too old' },
  late: { authenticated: true, user, allowed: true },
  broken: 400,
  allowed: { allowed: true, reason: 'why not' },
  undecided: { allowed: false, reason: 'no idea', evaluationError: 'lost' },
  denied: { denied: true, reason: 'never' },
  torn: { allowed: true, denied: true },
};

const requests: readonly (readonly [method: string, path: string, body?: object])[] = [
  [
    'GET',
    '/api/v1/namespaces/default/configmaps?labelSelector=a=b,c,!d,e+notin+(f,g),h>1&fieldSelector=metadata.name!=a',
  ],
  ['GET', '/api/v1/configmaps?fieldSelector=metadata.name==a&labelSelector=a!=b'],
  ['GET', '/api/v1/configmaps?labelSelector=a=(&fieldSelector=a'],
  ['DELETE', '/apis/apps/v1/namespaces/default/deployments?labelSelector=a'],
  ['GET', '/apis/apps/v1/namespaces/default/deployments/a/scale?labelSelector=a'],
  ['GET', '/api/v1/namespaces/none'],
  ['POST', '/api/v1/namespaces/default/configmaps?dryRun=All', { metadata: { name: 'a' } }],
  ['GET', '/nothing/at%20all?a=b'],
];

/** Webhooks that know tokens and decide requests: what they are asked, and what comes of their answers. */
export const delegation: Survey = async (directory) => {
  const authority = newCa('webhooks');
  let asked: Answer['body'][] = [];
  const webhook = await startNeighbour(
    authority,
    (_, { metadata: _metadata, status: _status, ...review }, response) => {
      const name = review.spec.token ?? review.spec.user;
      const status = name === 'late' && asked.length === 0 ? 500 : (statuses[name] ?? {});
      if (name in statuses) asked.push(review);
      return typeof status === 'number' ? response.writeHead(status).end('no') : { ...review, status };
    },
  );
  const target = { server: webhook.url, ca: authority.cert };
  const config = writeFile(directory, 'webhook', webhookConfig(webhook.url, authority.cert));
  return {
    settings: { access: { tokenWebhook: target, accessWebhook: target, modes: ['Webhook', 'RBAC'] } },
    flags: {
      'authentication-token-webhook-config-file': config,
      'authentication-token-webhook-version': 'v1',
      'authorization-mode': 'Webhook,RBAC',
      'authorization-webhook-config-file': config,
      'authorization-webhook-version': 'v1',
    },
    stop: webhook.stop,
    async visit({ admin, client, see }) {
      const seeAsked = async (title: string, ask: () => Promise<unknown>) => {
        asked = [];
        see(title, { answer: await ask(), asked });
      };
      const statusOf = async (path: string, spec: object) => (await admin.post(path, { spec })).body.status;
      const nobody = client(null);
      for (const token of ['known', 'nameless', 'elsewhere', 'unknown', 'explained', 'late', 'broken']) {
        await seeAsked(`token ${token}`, () => whoIs(nobody, { authorization: `Bearer ${token}` }));
        await seeAsked(`review of token ${token}`, () =>
          statusOf('/apis/authentication.k8s.io/v1/tokenreviews', { token, audiences: ['x'] }),
        );
      }
      const as = (name: string) => ({
        'impersonate-user': name,
        'impersonate-uid': '1',
        'impersonate-extra-a': 'b',
        'user-agent': 'test',
      });
      for (const [method, path, body] of requests)
        await seeAsked(`${method} ${path}`, async () => (await admin.send(method, path, body, as('allowed'))).code);
      const reviews = '/apis/authorization.k8s.io/v1';
      for (const name of ['undecided', 'denied', 'torn', 'late', 'broken']) {
        await seeAsked(`user ${name}`, async () =>
          comparable(await admin.get('/api/v1/namespaces/default/pods/a', as(name))),
        );
        await seeAsked(`user ${name}, whom a role allows`, async () => (await admin.get('/version', as(name))).code);
        await seeAsked(`review of user ${name}`, () =>
          statusOf(`${reviews}/subjectaccessreviews`, { user: name, nonResourceAttributes: { path: '/a' } }),
        );
      }
      const labelSelector = {
        requirements: [
          { key: 'a', operator: 'In', values: ['b', 'c'] },
          { key: 'd', operator: 'Exists' },
        ],
      };
      const resourceAttributes = {
        verb: 'list',
        resource: 'pods',
        labelSelector,
        fieldSelector: { rawSelector: 'a=b' },
      };
      await seeAsked('review with selectors', () =>
        statusOf(`${reviews}/subjectaccessreviews`, { user: 'allowed', resourceAttributes }),
      );
      const { status } = (
        await admin.post(`${reviews}/selfsubjectrulesreviews`, { spec: { namespace: 'default' } }, as('allowed'))
      ).body;
      see('rules', { incomplete: status.incomplete, evaluationError: status.evaluationError });
    },
  };
};
