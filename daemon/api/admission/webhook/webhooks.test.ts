import { json } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { workload } from '../../../apimachinery/testing/objects.ts';
import { serveHttps } from '../../testing/backends.ts';
import { serveApi } from '../../testing/serve-api.ts';
import { coreRules } from '../../testing/set-up.ts';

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
async function startWebhook(t: Test, answers: Record<string, Answer>) {
  const seen: { path: string; review: Review }[] = [];
  const used = new WeakSet<object>();
  const habits = { hangsUp: false };
  const serve = async (request, response) => {
    if (habits.hangsUp && used.has(request.socket)) return void request.socket.destroy();
    used.add(request.socket);

    const path = request.url!.split('?')[0]!;
    const review = (await json(request)) as Review;
    seen.push({ path, review });
    const answer = { uid: review.request.uid, ...answers[path]!(review) };
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify({ apiVersion: review.apiVersion, kind: 'AdmissionReview', response: answer }));
  };
  const { port, url, ca } = await serveHttps(t, serve, 'IP:127.0.0.1,DNS:hook.default.svc');
  return {
    seen,
    /** `hangsUp`: no connection serves twice, as when an idle one is closed just as the next request comes. */
    habits,
    port,
    config: (path: string) => ({ url: url + path, caBundle: btoa(ca) }),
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
const collection = '/api/v1/namespaces/default/configmaps';
const configMap = (name: string, extra: object = {}) => ({ metadata: { name, ...extra }, data: {} });

t.test('admission webhooks', async (t) => {
  const { http } = await serveApi(t);
  const webhook = await startWebhook(t, {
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
    '/exec': () => ({ allowed: false, status: { message: 'no one may look inside' } }),
  });
  const base = '/apis/admissionregistration.k8s.io/v1';
  const configurations = (kind: 'Mutating' | 'Validating') => `${base}/${kind.toLowerCase()}webhookconfigurations`;
  const make = (kind: 'Mutating' | 'Validating', name: string, webhooks: object[]) =>
    http.post(configurations(kind), { metadata: { name }, webhooks });
  const drop = (kind: 'Mutating' | 'Validating', name: string) => http.delete(`${configurations(kind)}/${name}`);
  /** The entry of a configuration for the webhook at `/<path>`. */
  const hook = (path: string, rules: object[], fields: object = {}) => ({
    name: `${path}.example.com`,
    clientConfig: webhook.config(`/${path}`),
    rules,
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    ...fields,
  });

  await t.test('a mutating webhook patches, a validating one judges and warns', async (t) => {
    t.equal((await make('Mutating', 'label', [hook('label', rules(['CREATE']))])).code, 201);
    const matchConditions = [{ name: 'not-skipped', expression: '!object.metadata.name.startsWith("skip")' }];
    await make('Validating', 'judge', [hook('judge', rules(['CREATE', 'UPDATE', 'DELETE']), { matchConditions })]);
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
    t.equal(webhook.seen.at(-1)!.review.request.dryRun, true);
    await drop('Mutating', 'label');
    await drop('Validating', 'judge');
  });

  await t.test('a webhook is reached by its Service, under the name of that', async (t) => {
    await http.post('/api/v1/namespaces/default/services', {
      metadata: { name: 'hook' },
      spec: { type: 'ExternalName', externalName: '127.0.0.1' },
    });
    const { caBundle } = webhook.config('');
    const service = { namespace: 'default', name: 'hook', path: '/judge', port: webhook.port };
    const clientConfig = { service, caBundle };
    await make('Validating', 'by-service', [hook('judge', rules(['CREATE', 'DELETE']), { clientConfig })]);
    t.equal((await http.post(collection, configMap('bad'))).code, 403);
    t.equal((await http.post(collection, configMap('fine'))).code, 201);
    t.equal((await http.delete(`${collection}/fine`)).code, 200);
    const { request } = webhook.seen.at(-1)!.review;
    t.match(request, { operation: 'DELETE', object: null, name: 'fine' });
    await drop('Validating', 'by-service');
  });

  await t.test('selectors choose objects and namespaces', async (t) => {
    const objectSelector = { matchLabels: { judged: 'true' } };
    const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': 'default' } };
    await make('Validating', 'selective', [hook('judge', rules(['CREATE']), { objectSelector, namespaceSelector })]);
    const before = webhook.seen.length;
    await http.post(collection, configMap('unlabelled'));
    await http.post(
      '/api/v1/namespaces/kube-system/configmaps',
      configMap('elsewhere', { labels: { judged: 'true' } }),
    );
    t.equal(webhook.seen.length, before);
    await http.post(collection, configMap('labelled', { labels: { judged: 'true' } }));
    t.equal(webhook.seen.length, before + 1);
    await drop('Validating', 'selective');
  });

  await t.test('the failure policy says what a failed call means', async (t) => {
    const createWith = async (failurePolicy: string, clientConfig: object) => {
      await make('Validating', 'broken', [hook('broken', rules(['CREATE']), { clientConfig, failurePolicy })]);
      const answer = await http.post(collection, { metadata: { generateName: 'c' } });
      await drop('Validating', 'broken');
      return answer;
    };

    const failed = await createWith('Fail', { url: 'https://127.0.0.1:1/x' });
    t.equal(failed.code, 500);
    t.equal(
      failed.body.message,
      'Internal error occurred: failed calling webhook "broken.example.com": failed to call webhook: Post "https://127.0.0.1:1/x?timeout=10s": dial tcp 127.0.0.1:1: connect: connection refused',
    );
    t.equal((await createWith('Ignore', { url: 'https://127.0.0.1:1/x' })).code, 201);

    const noService = await createWith('Fail', { service: { namespace: 'default', name: 'none' } });
    t.match(
      noService.body.message,
      /Post "https:\/\/none\.default\.svc:443\/\?timeout=10s": service "none" not found$/,
    );
    const untrusted = await createWith('Fail', { ...webhook.config('/judge'), caBundle: undefined });
    t.match(untrusted.body.message, /x509: certificate signed by unknown authority$/);
    const nonsense = await createWith('Fail', webhook.config('/nonsense'));
    t.match(nonsense.body.message, /received invalid webhook response: expected response\.uid=/);
  });

  await t.test('what a webhook adds is treated like all else, and it is asked again if it wants', async (t) => {
    await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
    const injecting = hook('sidecar', coreRules(['pods']));
    const again = { ...injecting, name: 'again.example.com', reinvocationPolicy: 'IfNeeded' };
    await make('Mutating', 'sidecar', [injecting, again]);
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
    await drop('Mutating', 'sidecar');
  });

  await t.test('what is posted to subresources is seen as what it is, and once', async (t) => {
    const all = [{ operations: ['*'], apiGroups: ['', 'apps'], apiVersions: ['v1'], resources: ['*/*'] }];
    await make('Validating', 'watch', [hook('watch', all)]);
    const scale = [
      { operations: ['UPDATE'], apiGroups: ['apps'], apiVersions: ['v1'], resources: ['deployments/scale'] },
    ];
    await make('Mutating', 'fewer', [hook('fewer', scale)]);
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

    await http.post('/apis/apps/v1/namespaces/default/deployments', workload('d', {}));
    since();
    const scaled = await http.merge('/apis/apps/v1/namespaces/default/deployments/d/scale', { spec: { replicas: 9 } });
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
    await drop('Validating', 'watch');
    await drop('Mutating', 'fewer');
  });

  await t.test('connections are asked about too', async (t) => {
    await make('Validating', 'exec', [hook('exec', coreRules(['pods/exec'], ['CONNECT']))]);
    const refused = await http.post('/api/v1/namespaces/default/pods/web/exec?command=sh&stdin=true', undefined);
    t.equal(refused.body.message, 'admission webhook "exec.example.com" denied the request: no one may look inside');
    t.match(webhook.seen.at(-1)!.review.request, {
      operation: 'CONNECT',
      subResource: 'exec',
      kind: { group: '', version: 'v1', kind: 'PodExecOptions' },
      object: { kind: 'PodExecOptions', command: ['sh'], stdin: true },
      name: 'web',
    });
    const { text } = await http.get('/metrics');
    t.match(text, /apiserver_admission_webhook_rejection_count\{name="exec.example.com",type="validate",.*\} 1/);
    await drop('Validating', 'exec');
  });
});
