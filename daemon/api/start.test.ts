// A server opens its port before it has bootstrapped, and the clients of a restarted server are already knocking.
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { MemoryStore } from '../store/memory-store.ts';
import type { RangeRequest } from '../store/store.ts';
import { newCa } from './testing/certificates.ts';
import { TestingHttp } from './testing/http.ts';
import { startTestingServer } from './testing/server.ts';

/** Keeps a server in its start, by not answering when it loads the Widgets. */
class SlowStore extends MemoryStore {
  onLoad: (() => Promise<void>) | undefined;

  override async range(request: RangeRequest) {
    if (request.key.includes('widgets')) await this.onLoad?.();
    return super.range(request);
  }
}

const definition = {
  metadata: { name: 'widgets.example.com' },
  spec: {
    group: 'example.com',
    scope: 'Cluster',
    names: { kind: 'Widget', plural: 'widgets' },
    versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
  },
};
const missingService = { namespace: 'default', name: 'missing', port: 443 };
const webhook = {
  name: 'policy.example.com',
  clientConfig: { service: missingService },
  rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] }],
  failurePolicy: 'Fail',
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};
const apiService = {
  metadata: { name: 'v1.extension.example.com' },
  spec: {
    group: 'extension.example.com',
    version: 'v1',
    service: missingService,
    insecureSkipTLSVerify: true,
    groupPriorityMinimum: 100,
    versionPriority: 100,
  },
};

t.test('a request that arrives during the start is answered as it would be afterwards', async (t) => {
  const store = new SlowStore();
  const authority = newCa('test');
  const first = await startTestingServer({ store, authority });
  const setUp = new TestingHttp(first);
  for (const [path, object] of Object.entries({
    'apiextensions.k8s.io/v1/customresourcedefinitions': definition,
    'admissionregistration.k8s.io/v1/validatingwebhookconfigurations': {
      metadata: { name: 'policy' },
      webhooks: [webhook],
    },
    'apiregistration.k8s.io/v1/apiservices': apiService,
  }))
    t.equal((await setUp.post(`/apis/${path}`, object)).code, 201, path);
  await setUp.close();
  await first.stop();

  const loading = new Promise<() => void>((resolve) => {
    store.onLoad = () => new Promise((proceed) => resolve(proceed));
  });
  const listen = { host: '127.0.0.1', port: Number(new URL(first.api.url).port) };
  const second = startTestingServer({ store, authority, settings: { listen } });
  const http = new TestingHttp(first);
  t.teardown(async () => {
    await http.close();
    await (await second).stop();
  });
  const proceed = await loading;
  store.onLoad = undefined;

  const list = http.get('/apis/example.com/v1/widgets');
  const discovery = http.get('/apis');
  const aggregated = http.get('/apis/extension.example.com/v1/things');
  const write = http.post('/api/v1/namespaces/default/secrets', { metadata: { name: 'unchecked' } });
  t.equal((await http.get('/readyz')).code, 500, 'a health check is answered at once');
  await delay(500);
  proceed();

  t.equal((await list).code, 200, 'a custom resource is found');
  t.match((await discovery).text, /"name":\s*"example\.com"/, 'discovery has its group');
  t.equal((await aggregated).code, 503, 'an aggregated API is unavailable, not unknown');
  t.match((await write).text, /failed calling webhook/, 'a write does not get past an admission webhook');
});
