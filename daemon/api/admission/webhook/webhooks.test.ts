import { createServer } from 'node:https';
import t from 'tap';
import { listenOnLoopback } from '../../../lib/testing/listen.ts';
import { createCa, issue } from '../../../transport/tls/certificate.ts';
import { TestingHttp } from '../../testing/http.ts';
import { startTestingServer } from '../../testing/server.ts';

interface Review {
  readonly apiVersion: string;
  readonly request: {
    readonly uid: string;
    readonly operation: string;
    readonly object: {
      metadata: { name: string; labels?: Record<string, string> };
      data?: Record<string, string>;
      spec?: { containers: { name: string }[] };
    } | null;
    readonly userInfo: { username: string };
    readonly resource: { resource: string };
    readonly dryRun: boolean;
  };
}

type Answer = (review: Review) => object;

/** A webhook over HTTPS on loopback; what it answers is given by path. */
async function startWebhook(answers: Record<string, Answer>) {
  const now = new Date();
  const authority = await createCa('webhook-ca', now);
  const pair = await issue(
    authority,
    { commonName: 'webhook', names: ['127.0.0.1', 'hook.default.svc'], usages: ['server'], days: 1 },
    now,
  );
  const seen: { path: string; review: Review }[] = [];
  const used = new WeakSet<object>();
  const habits = { hangsUp: false };
  const server = createServer(pair, (request, response) => {
    if (habits.hangsUp && used.has(request.socket)) return void request.socket.destroy();
    used.add(request.socket);
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const path = request.url!.split('?')[0]!;
      const review = JSON.parse(Buffer.concat(chunks).toString()) as Review;
      seen.push({ path, review });
      const answer = answers[path]!(review);
      response.setHeader('content-type', 'application/json');
      response.end(
        JSON.stringify({
          apiVersion: review.apiVersion,
          kind: 'AdmissionReview',
          response: { uid: review.request.uid, ...answer },
        }),
      );
    });
  });
  const port = await listenOnLoopback(server);
  return {
    seen,
    /** `hangsUp`: no connection serves twice, as when an idle one is closed just as the next request comes. */
    habits,
    port,
    config: (path: string) => ({
      url: `https://127.0.0.1:${port}${path}`,
      caBundle: Buffer.from(authority.cert).toString('base64'),
    }),
    close: () =>
      new Promise<void>((resolve) => {
        server.closeAllConnections();
        server.close(() => resolve());
      }),
  };
}

const patchOf = (...operations: object[]) => ({
  allowed: true,
  patchType: 'JSONPatch',
  patch: Buffer.from(JSON.stringify(operations)).toString('base64'),
});

const rules = (operations: string[]) => [
  { operations, apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'], scope: 'Namespaced' },
];
const common = { admissionReviewVersions: ['v1'], sideEffects: 'None' };
const collection = '/api/v1/namespaces/default/configmaps';
const configMap = (name: string, extra: object = {}) => ({ metadata: { name, ...extra }, data: {} });

t.test('admission webhooks', async (t) => {
  const server = await startTestingServer();
  const http = new TestingHttp(server);
  const webhook = await startWebhook({
    '/label': ({ request }) =>
      patchOf(
        ...(request.object?.metadata.labels === undefined ? [{ op: 'add', path: '/metadata/labels', value: {} }] : []),
        { op: 'add', path: '/metadata/labels/seen', value: 'yes' },
      ),
    '/judge': ({ request }) =>
      request.object?.metadata.name === 'bad'
        ? { allowed: false, status: { message: 'no bad ones', code: 403, reason: 'Forbidden' } }
        : { allowed: true, warnings: ['looked at it'] },
    '/nonsense': () => ({ uid: 'other', allowed: true }),
    '/sidecar': ({ request }) =>
      request.object?.spec?.containers.some(({ name }) => name === 'sidecar') === true
        ? { allowed: true }
        : patchOf({ op: 'add', path: '/spec/containers/-', value: { name: 'sidecar', image: 'sidecar:1' } }),
    '/watch': () => ({ allowed: true }),
    '/fewer': () => patchOf({ op: 'replace', path: '/spec/replicas', value: 3 }),
    '/never': () => ({ allowed: false, status: { message: 'no one may look inside' } }),
  });
  t.teardown(async () => {
    await http.close();
    await webhook.close();
    await server.stop();
  });
  const base = '/apis/admissionregistration.k8s.io/v1';
  const make = (kind: 'Mutating' | 'Validating', name: string, webhooks: object[]) =>
    http.post(`${base}/${kind.toLowerCase()}webhookconfigurations`, {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: `${kind}WebhookConfiguration`,
      metadata: { name },
      webhooks,
    });

  await t.test('a mutating webhook patches, a validating one judges and warns', async (t) => {
    t.equal(
      (
        await make('Mutating', 'label', [
          { ...common, name: 'label.example.com', clientConfig: webhook.config('/label'), rules: rules(['CREATE']) },
        ])
      ).code,
      201,
    );
    await make('Validating', 'judge', [
      {
        ...common,
        name: 'judge.example.com',
        clientConfig: webhook.config('/judge'),
        rules: rules(['CREATE', 'UPDATE', 'DELETE']),
        matchConditions: [{ name: 'not-skipped', expression: '!object.metadata.name.startsWith("skip")' }],
      },
    ]);
    const made = await http.post(collection, configMap('good'));
    t.equal(made.code, 201);
    t.equal(made.body.metadata.labels.seen, 'yes');
    t.match(String(made.headers['warning']), /299 - "looked at it"/);
    const sent = webhook.seen.find(({ path }) => path === '/judge')!.review.request;
    t.match(sent, { operation: 'CREATE', resource: { resource: 'configmaps' }, dryRun: false });
    t.equal(sent.object?.metadata.labels?.['seen'], 'yes', 'the final object is judged');

    webhook.habits.hangsUp = true;
    t.equal((await http.post(collection, configMap('again'))).code, 201, 'on a new connection');
    webhook.habits.hangsUp = false;

    const refused = await http.post(collection, configMap('bad'));
    t.equal(refused.code, 403);
    t.equal(refused.body.message, 'admission webhook "judge.example.com" denied the request: no bad ones');

    const before = webhook.seen.length;
    t.equal((await http.post(collection, configMap('skipped'))).code, 201);
    t.same(
      webhook.seen.slice(before).map(({ path }) => path),
      ['/label'],
      'match conditions keep requests away',
    );
    t.equal((await http.send('POST', `${collection}?dryRun=All`, configMap('dry'))).code, 201);
    t.equal(webhook.seen[webhook.seen.length - 1]!.review.request.dryRun, true);
    await http.delete(`${base}/mutatingwebhookconfigurations/label`);
    await http.delete(`${base}/validatingwebhookconfigurations/judge`);
  });

  await t.test('a webhook is reached by its Service, under the name of that', async (t) => {
    await http.post('/api/v1/namespaces/default/services', {
      metadata: { name: 'hook' },
      spec: { type: 'ExternalName', externalName: '127.0.0.1' },
    });
    const { caBundle } = webhook.config('');
    const service = { namespace: 'default', name: 'hook', path: '/judge', port: webhook.port };
    await make('Validating', 'by-service', [
      { ...common, name: 'judge.example.com', clientConfig: { service, caBundle }, rules: rules(['CREATE', 'DELETE']) },
    ]);
    t.equal((await http.post(collection, configMap('bad'))).code, 403);
    t.equal((await http.post(collection, configMap('fine'))).code, 201);
    t.equal((await http.delete(`${collection}/fine`)).code, 200);
    const { request } = webhook.seen[webhook.seen.length - 1]!.review;
    t.match(request, { operation: 'DELETE', object: null, name: 'fine' });
    await http.delete(`${base}/validatingwebhookconfigurations/by-service`);
  });

  await t.test('selectors choose objects and namespaces', async (t) => {
    await make('Validating', 'selective', [
      {
        ...common,
        name: 'judge.example.com',
        clientConfig: webhook.config('/judge'),
        rules: rules(['CREATE']),
        objectSelector: { matchLabels: { judged: 'true' } },
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } },
      },
    ]);
    const before = webhook.seen.length;
    await http.post(collection, configMap('unlabelled'));
    await http.post(
      '/api/v1/namespaces/kube-system/configmaps',
      configMap('elsewhere', { labels: { judged: 'true' } }),
    );
    t.equal(webhook.seen.length, before);
    await http.post(collection, configMap('labelled', { labels: { judged: 'true' } }));
    t.equal(webhook.seen.length, before + 1);
    await http.delete(`${base}/validatingwebhookconfigurations/selective`);
  });

  await t.test('the failure policy says what a failed call means', async (t) => {
    const broken = (failurePolicy: string, clientConfig: object) => [
      { ...common, name: 'broken.example.com', clientConfig, rules: rules(['CREATE']), failurePolicy },
    ];
    await make('Validating', 'broken', broken('Fail', { url: 'https://127.0.0.1:1/x' }));
    const failed = await http.post(collection, configMap('c1'));
    t.equal(failed.code, 500);
    t.equal(
      failed.body.message,
      'Internal error occurred: failed calling webhook "broken.example.com": failed to call webhook: Post "https://127.0.0.1:1/x?timeout=10s": dial tcp 127.0.0.1:1: connect: connection refused',
    );
    await http.delete(`${base}/validatingwebhookconfigurations/broken`);

    await make('Validating', 'broken', broken('Ignore', { url: 'https://127.0.0.1:1/x' }));
    t.equal((await http.post(collection, configMap('c2'))).code, 201);
    await http.delete(`${base}/validatingwebhookconfigurations/broken`);

    await make('Validating', 'broken', broken('Fail', { service: { namespace: 'default', name: 'none' } }));
    const noService = await http.post(collection, configMap('c3'));
    t.match(
      noService.body.message,
      /Post "https:\/\/none\.default\.svc:443\/\?timeout=10s": service "none" not found$/,
    );
    await http.delete(`${base}/validatingwebhookconfigurations/broken`);

    await make('Validating', 'broken', broken('Fail', { ...webhook.config('/judge'), caBundle: undefined }));
    const untrusted = await http.post(collection, configMap('c4'));
    t.match(untrusted.body.message, /x509: certificate signed by unknown authority$/);
    await http.delete(`${base}/validatingwebhookconfigurations/broken`);

    await make('Validating', 'broken', broken('Fail', webhook.config('/nonsense')));
    const nonsense = await http.post(collection, configMap('c5'));
    t.match(nonsense.body.message, /received invalid webhook response: expected response\.uid=/);
    await http.delete(`${base}/validatingwebhookconfigurations/broken`);
  });

  await t.test('what a webhook adds is treated like all else, and it is asked again if it wants', async (t) => {
    await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
    const pods = [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods'] }];
    const injecting = { ...common, clientConfig: webhook.config('/sidecar'), rules: pods };
    await make('Mutating', 'sidecar', [
      { ...injecting, name: 'sidecar.example.com' },
      { ...injecting, name: 'again.example.com', reinvocationPolicy: 'IfNeeded' },
    ]);
    const before = webhook.seen.length;
    const made = await http.post('/api/v1/namespaces/default/pods', {
      metadata: { name: 'web' },
      spec: { containers: [{ name: 'web', image: 'web:1' }] },
    });
    t.equal(made.code, 201, made.text);
    const [own, sidecar] = made.body.spec.containers;
    t.same(sidecar.volumeMounts, own.volumeMounts, 'the sidecar finds the service account too');
    t.equal(sidecar.imagePullPolicy, 'IfNotPresent');
    t.equal(webhook.seen.length, before + 3, 'the second one has seen the object without the mount');
    await http.delete(`${base}/mutatingwebhookconfigurations/sidecar`);
  });

  await t.test('what is posted to subresources is seen as what it is, and once', async (t) => {
    const all = [{ operations: ['*'], apiGroups: ['', 'apps'], apiVersions: ['v1'], resources: ['*/*'] }];
    const watching = { ...common, clientConfig: webhook.config('/watch'), rules: all };
    await make('Validating', 'watch', [{ ...watching, name: 'watch.example.com' }]);
    await make('Mutating', 'fewer', [
      {
        ...common,
        name: 'fewer.example.com',
        clientConfig: webhook.config('/fewer'),
        rules: [{ operations: ['UPDATE'], apiGroups: ['apps'], apiVersions: ['v1'], resources: ['deployments/scale'] }],
      },
    ]);
    const since = () => webhook.seen.splice(0).filter(({ path }) => path === '/watch');
    const requests = () => since().map(({ review }) => review.request);
    since();
    const pod = '/api/v1/namespaces/default/pods/web';
    const named = { metadata: { name: 'web' } };
    await http.post(`${pod}/binding`, { ...named, target: { kind: 'Node', name: 'n' } });
    t.match(requests(), [
      {
        operation: 'CREATE',
        resource: { group: '', version: 'v1', resource: 'pods' },
        subResource: 'binding',
        requestSubResource: 'binding',
        kind: { group: '', version: 'v1', kind: 'Binding' },
        requestKind: { kind: 'Binding' },
        object: { apiVersion: 'v1', kind: 'Binding', target: { name: 'n' } },
        oldObject: null,
        name: 'web',
      },
    ]);
    const eviction = await http.post(`${pod}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', ...named });
    t.equal(eviction.code, 201, eviction.text);
    const evicted = requests();
    t.match(evicted, [{ subResource: 'eviction', kind: { group: 'policy', version: 'v1', kind: 'Eviction' } }]);
    t.equal(evicted.length, 1, 'the deletion that follows is a part of it');

    const spec = { containers: [{ name: 'c', image: 'i' }] };
    const labels = { a: 'b' };
    await http.post('/apis/apps/v1/namespaces/default/deployments', {
      metadata: { name: 'd' },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    since();
    const scaled = await http.patch('/apis/apps/v1/namespaces/default/deployments/d/scale', 'merge-patch+json', {
      spec: { replicas: 9 },
    });
    t.equal(scaled.body.spec.replicas, 3, 'a webhook may change the scale');
    t.match(requests(), [
      {
        operation: 'UPDATE',
        resource: { group: 'apps', resource: 'deployments' },
        subResource: 'scale',
        kind: { group: 'autoscaling', version: 'v1', kind: 'Scale' },
        object: { kind: 'Scale', spec: { replicas: 3 } },
        oldObject: { kind: 'Scale', spec: { replicas: 1 } },
      },
    ]);
    await http.delete(`${base}/validatingwebhookconfigurations/watch`);
    await http.delete(`${base}/mutatingwebhookconfigurations/fewer`);
  });

  await t.test('connections are asked about too', async (t) => {
    await make('Validating', 'exec', [
      {
        ...common,
        name: 'exec.example.com',
        clientConfig: webhook.config('/never'),
        rules: [{ operations: ['CONNECT'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods/exec'] }],
      },
    ]);
    const refused = await http.post('/api/v1/namespaces/default/pods/web/exec?command=sh&stdin=true', undefined);
    t.equal(refused.body.message, 'admission webhook "exec.example.com" denied the request: no one may look inside');
    t.match(webhook.seen[webhook.seen.length - 1]!.review.request, {
      operation: 'CONNECT',
      subResource: 'exec',
      kind: { group: '', version: 'v1', kind: 'PodExecOptions' },
      object: { kind: 'PodExecOptions', command: ['sh'], stdin: true },
      name: 'web',
    });
    const { text } = await http.get('/metrics');
    t.match(text, /apiserver_admission_webhook_rejection_count\{name="exec.example.com",type="validate",.*\} 1/);
    await http.delete(`${base}/validatingwebhookconfigurations/exec`);
  });
});
