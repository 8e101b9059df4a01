import { newCa } from '../../../../daemon/api/testing/certificates.ts';
import type { Answer } from '../../../../daemon/api/testing/http.ts';
import { eventually } from '../../../harness/test-node.ts';
import { type Survey, startNeighbour, type Visit } from './survey.ts';

const base = '/apis/flowcontrol.apiserver.k8s.io/v1';
const as = (user: string, group?: string) => ({
  'impersonate-user': user,
  ...(group && { 'impersonate-group': group }),
});

const sorted: readonly (readonly [method: string, path: string, user: string, group?: string])[] = [
  ['GET', '/api/v1/pods', 'u'],
  ['GET', '/api/v1/pods', 'u', 'system:masters'],
  ['GET', '/readyz', 'system:anonymous'],
  ['GET', '/version', 'system:anonymous'],
  ['GET', '/api/v1/pods', 'system:node:n', 'system:nodes'],
  ['PUT', '/api/v1/nodes/n/status', 'system:node:n', 'system:nodes'],
  ['GET', '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/a', 'system:kube-scheduler'],
  ['GET', '/api/v1/pods', 'system:kube-scheduler'],
  ['GET', '/api/v1/pods', 'system:kube-controller-manager'],
  ['GET', '/api/v1/pods', 'system:serviceaccount:kube-system:a'],
  ['GET', '/api/v1/namespaces/a/endpoints', 'system:serviceaccount:kube-system:endpoint-controller'],
  ['GET', '/apis/coordination.k8s.io/v1/namespaces/a/leases/a', 'system:serviceaccount:a:a'],
  ['GET', '/api/v1/pods', 'system:serviceaccount:a:a'],
  ['GET', '/api/v1/pods', 'dangling'],
];

const limitResponses = {
  rejected: { type: 'Reject' },
  queued: { type: 'Queue', queuing: { queues: 1, handSize: 1, queueLengthLimit: 2 } },
};

/** A FlowSchema that sends all that a user asks to the level of the user's name. */
const schemaFor = (name: string) => ({
  metadata: { name },
  spec: {
    matchingPrecedence: 500,
    priorityLevelConfiguration: { name },
    distinguisherMethod: { type: 'ByUser' },
    rules: [
      {
        subjects: [{ kind: 'User', user: { name } }],
        resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], clusterScope: true, namespaces: ['*'] }],
      },
    ],
  },
});

/** The names of the schema and the level that a response names by their uids. */
async function flowOf({ admin }: Visit, { headers }: Answer): Promise<string> {
  const nameOf = async (resource: string, header: string) =>
    (await admin.get(`${base}/${resource}`)).body.items.find(
      ({ metadata }: Answer['body']) => metadata.uid === headers[`x-kubernetes-pf-${header}-uid`],
    )?.metadata.name;
  return `${await nameOf('flowschemas', 'flowschema')} ${await nameOf('prioritylevelconfigurations', 'prioritylevel')}`;
}

/** A dump's head, and its rows of one level without what depends on the clock. */
async function dump({ admin }: Visit, name: string, level: string): Promise<string[]> {
  const { text } = await admin.get(`/debug/api_priority_and_fairness/${name}?includeRequestDetails=1`);
  const rows = text.split('\n').filter((line, index) => index === 0 || line.startsWith(`${level},`));
  return rows.map((row) =>
    row
      .replace(/ +/g, ' ')
      .replace(/[\d.]+ss/g, '<work>')
      .trim(),
  );
}

const retried = (ask: () => Promise<Answer>, attempts = 10): Promise<Answer> =>
  attempts === 1 ? ask() : ask().catch(() => retried(ask, attempts - 1));

/** Priority and fairness: where requests belong, and what becomes of them when the one seat of their level is taken. */
export const fairness: Survey = async () => {
  const authority = newCa('webhooks');
  const held: (() => void)[] = [];
  const webhook = await startNeighbour(authority, async (_, { request, ...type }) => {
    await new Promise<void>((release) => held.push(release));
    return { ...type, response: { uid: request.uid, allowed: true } };
  });
  return {
    settings: { maxRequestsInflight: 20, requestTimeoutMs: 20_000 },
    flags: { 'max-requests-inflight': 10, 'max-mutating-requests-inflight': 10, 'request-timeout': '20s' },
    stop: webhook.stop,
    async visit(visit) {
      const { admin, see } = visit;
      const maps = '/api/v1/namespaces/default/configmaps';
      await admin.post('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
        metadata: { name: 'slow' },
        webhooks: [
          {
            name: 'slow.example.com',
            admissionReviewVersions: ['v1'],
            sideEffects: 'None',
            timeoutSeconds: 30,
            clientConfig: { url: webhook.url, caBundle: btoa(authority.cert) },
            objectSelector: { matchLabels: { slow: 'yes' } },
            rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] }],
          },
        ],
      });
      const subjects = Object.keys(limitResponses).map((name) => ({ kind: 'User', name }));
      const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
      await admin.post('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
        metadata: { name: 'all' },
        roleRef,
        subjects,
      });
      for (const [name, limitResponse] of Object.entries(limitResponses)) {
        const limited = { nominalConcurrencyShares: 1, borrowingLimitPercent: 0, limitResponse };
        await admin.post(`${base}/prioritylevelconfigurations`, {
          metadata: { name },
          spec: { type: 'Limited', limited },
        });
      }
      for (const name of [...Object.keys(limitResponses), 'dangling']) {
        await admin.post(`${base}/flowschemas`, schemaFor(name));
        const conditions = async () => (await admin.get(`${base}/flowschemas/${name}`)).body.status.conditions;
        await eventually(`${name} is looked at`, async () => (await conditions()) !== undefined);
        see(`conditions of ${name}`, await conditions());
      }
      for (const [method, path, user, group = ''] of sorted)
        see(
          `${method} ${path} as ${user} ${group}`,
          await flowOf(visit, await admin.send(method, path, undefined, as(user, group))),
        );

      const outcome = ({ code, headers, text }: Answer) => ({
        code,
        retryAfter: headers['retry-after'],
        text: code === 200 ? '' : text,
      });
      for (const level of Object.keys(limitResponses)) {
        const slow = admin.post(`${maps}?dryRun=All`, { metadata: { name: 'a', labels: { slow: 'yes' } } }, as(level));
        await eventually('the seat is taken', async () => held.length > 0);
        const ask = () => admin.get(maps, as(level));
        const waiting = level === 'queued' ? [ask(), ask()] : [];
        const queued = new RegExp(
          `^apiserver_flowcontrol_current_inqueue_requests.*"${level}".* ${waiting.length}$`,
          'm',
        );
        if (waiting.length > 0)
          await eventually('they wait', async () => queued.test((await admin.get('/metrics')).text));
        for (const name of ['dump_priority_levels', 'dump_queues', 'dump_requests'])
          see(`${name} of ${level}`, await dump(visit, name, level));
        see(`${level}: one too many`, outcome(await ask()));
        see(`${level}: a watch`, outcome(await admin.get(`${maps}?watch=1&timeoutSeconds=1`, as(level))));
        see(`${level}: a log`, (await admin.get('/api/v1/namespaces/default/pods/a/log', as(level))).code);
        see(`${level}: those who wait too long`, (await Promise.all(waiting)).map(outcome));
        held.pop()!();
        see(`${level}: the one who had the seat`, (await slow).code);
        const { text } = await admin.get('/metrics');
        const counted = text
          .split('\n')
          .filter(
            (line) =>
              /^apiserver_flowcontrol_(rejected_requests_total|\w+_limit_seats)/.test(line) &&
              line.includes(`"${level}"`),
          );
        see(`${level}: metrics`, counted.map((line) => line.split(/[{,}]/).sort().join(' ')).sort());
      }
      const tooLong = () => admin.post(`${maps}?timeout=1s`, { metadata: { name: 'a', labels: { slow: 'yes' } } });
      // At the deadline the original now and then closes the connection without an answer.
      const late = visit.isOriginal ? await retried(tooLong) : await tooLong();
      see('a request that takes too long', [late.code, late.body.reason]);
      for (const release of held) release();
    },
  };
};
