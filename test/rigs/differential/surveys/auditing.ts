import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { newCa } from '../../../../daemon/api/testing/certificates.ts';
import type { Answer } from '../../../../daemon/api/testing/http.ts';
import { eventually } from '../../../harness/test-node.ts';
import type { Setup } from '../pair.ts';
import { type Survey, startNeighbour, writeFile } from './survey.ts';

type Json = Answer['body'];

/** Both servers with audit logs of their own. `events`: of both, by their ids and then their stages. */
export function audited(
  directory: string,
  policy: object,
): Required<Pick<Setup, 'settings' | 'flags'>> & { events(): Map<string, Json> } {
  const policyFile = writeFile(directory, 'policy', { apiVersion: 'audit.k8s.io/v1', kind: 'Policy', ...policy });
  const logs = [join(directory, 'ours.log'), join(directory, 'theirs.log')] as const;
  return {
    settings: { audit: { policyFile, logPath: logs[0] } },
    flags: { 'audit-policy-file': policyFile, 'audit-log-path': logs[1] },
    events() {
      const events = new Map<string, Json>();
      for (const line of logs
        .filter(existsSync)
        .flatMap((path) => readFileSync(path, 'utf8').split('\n').slice(0, -1))) {
        const { auditID, stage, annotations = {}, ...event } = JSON.parse(line);
        // Only what takes long has those.
        const lasting = Object.entries(annotations).filter(([key]) => !key.includes('.latency.'));
        events.set(auditID, {
          ...events.get(auditID),
          [stage]: { ...event, annotations: Object.fromEntries(lasting) },
        });
      }
      return events;
    },
  };
}

const rules = [
  { level: 'None', resources: [{ resources: ['configmaps'], resourceNames: ['quiet'] }] },
  { level: 'Metadata', resources: [{ group: 'apps', resources: ['deployments/*'] }] },
  { level: 'Metadata', omitStages: ['ResponseStarted'], resources: [{ resources: ['*/log'] }] },
  { level: 'Metadata', verbs: ['update'] },
  { level: 'Metadata', nonResourceURLs: ['/live*'] },
  { level: 'Request', namespaces: [''], omitManagedFields: false },
  { level: 'RequestResponse', namespaces: ['default'] },
];

const core = '/api/v1/namespaces/default';
const hooked = { metadata: { name: 'hooked', labels: { hooked: 'yes' } } };
const requests: readonly (readonly [
  method: string,
  path: string,
  body?: object | undefined,
  headers?: Record<string, string>,
])[] = [
  ['POST', `${core}/serviceaccounts`, { metadata: { name: 'default' } }],
  ['POST', `${core}/pods`, { metadata: { name: 'a' }, unknown: 1, spec: { containers: [{ name: 'a', image: 'a' }] } }],
  ['POST', `${core}/pods`, { spec: 1 }],
  ['POST', `${core}/serviceaccounts/default/token`, { spec: { expirationSeconds: 600 } }],
  ['POST', `${core}/configmaps`, hooked],
  ['PUT', `${core}/configmaps/hooked`, hooked],
  ['GET', `${core}/configmaps`, undefined, { accept: 'application/yaml' }],
  [
    'PATCH',
    `${core}/configmaps/hooked?dryRun=All`,
    { data: { a: 'c' } },
    { 'content-type': 'application/merge-patch+json' },
  ],
  ['DELETE', `${core}/configmaps/hooked`],
  ['GET', `${core}/configmaps/quiet`],
  ['GET', `${core}/configmaps?fieldSelector=metadata.name=quiet`],
  ['GET', `${core}/configmaps?fieldSelector=metadata.name=a&watch=1`, undefined, { 'impersonate-user': 'u' }],
  ['GET', `${core}/endpoints/none`],
  ['GET', `${core}/pods/none/log`],
  ['POST', `${core}/pods/none/exec`],
  ['GET', '/apis/apps/v1/namespaces/default/deployments/a'],
  ['GET', '/apis/apps/v1/namespaces/default/deployments/a/scale'],
  ['GET', '/api/v1/namespaces/kube-system/pods'],
  ['POST', '/api/v1/nodes', { metadata: { name: 'n' } }],
  ['GET', '/version'],
  [
    'GET',
    '/livez',
    undefined,
    { 'x-forwarded-for': '192.0.2.1, a, 127.0.0.1', 'x-real-ip': '192.0.2.2', 'user-agent': 'a'.repeat(1030) },
  ],
];

/** What a policy makes of requests, with what webhooks have done to them. */
export const auditing: Survey = async (directory) => {
  const authority = newCa('webhooks');
  const webhook = await startNeighbour(authority, ({ url = '' }, { request, ...type }, response) => {
    if (url.startsWith('/broken')) return response.writeHead(400).end();
    const patch = btoa(JSON.stringify([{ op: 'add', path: '/data', value: { a: 'b' } }]));
    return {
      ...type,
      response: { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch, auditAnnotations: { a: 'b' } },
    };
  });
  const hook = (name: string) => ({
    name: `${name}.example.com`,
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    failurePolicy: 'Ignore',
    clientConfig: { url: `${webhook.url}/${name}`, caBundle: btoa(authority.cert) },
    objectSelector: { matchLabels: hooked.metadata.labels },
    rules: [{ operations: ['CREATE', 'UPDATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] }],
  });
  const { events, ...setup } = audited(directory, { rules, omitStages: ['RequestReceived'], omitManagedFields: true });
  return {
    ...setup,
    stop: webhook.stop,
    async visit({ admin, see }) {
      const configurations = (type: string) => `/apis/admissionregistration.k8s.io/v1/${type}webhookconfigurations`;
      await admin.post(configurations('validating'), { metadata: { name: 'a' }, webhooks: [hook('broken')] });
      await admin.post(configurations('mutating'), {
        metadata: { name: 'a' },
        webhooks: [hook('broken'), hook('patching')],
      });
      await eventually(
        'webhooks are called',
        async () => (await admin.post(`${core}/configmaps?dryRun=All`, hooked)).body.data !== undefined,
      );
      const ids: string[] = [];
      for (const [method, path, body, headers] of requests)
        ids.push(
          String((await admin.send(method, path, body, { 'user-agent': 'test', ...headers })).headers['audit-id']),
        );
      await eventually('the last is recorded', async () => events().has(ids.at(-1)!));
      const recorded = events();
      for (const [index, [method, path]] of requests.entries())
        see(`${index}: ${method} ${path}`, recorded.get(ids[index]!));
    },
  };
};
