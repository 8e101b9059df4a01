// A server opens its port before it has bootstrapped, and the clients of a restarted server are already knocking.
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { customDefinition } from '../apimachinery/testing/custom-kind.ts';
import { MemoryStore } from '../store/memory-store.ts';
import type { RangeRequest } from '../store/store.ts';
import { newCa } from './testing/certificates.ts';
import { TestingHttp } from './testing/http.ts';
import { serveApi } from './testing/serve-api.ts';
import { startTestingServer } from './testing/server.ts';
import { apiService } from './testing/set-up.ts';

/** Keeps a server in its start, by not answering when it loads the Widgets. */
class SlowStore extends MemoryStore {
  onLoad: (() => Promise<void>) | undefined;

  override async range(request: RangeRequest) {
    if (request.key.includes('widgets')) await this.onLoad?.();
    return super.range(request);
  }
}

const definition = customDefinition('Widget', { scope: 'Cluster' });
const missingService = { namespace: 'default', name: 'missing', port: 443 };
const webhook = {
  name: 'policy.example.com',
  clientConfig: { service: missingService },
  rules: [{ operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] }],
  failurePolicy: 'Fail',
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};

t.test('a request that arrives during the start is answered as it would be afterwards', async (t) => {
  const store = new SlowStore();
  const authority = newCa('test');
  const { server: first, http: setUp, stop } = await serveApi(t, { store, authority });
  for (const [path, object] of Object.entries({
    'apiextensions.k8s.io/v1/customresourcedefinitions': definition,
    'admissionregistration.k8s.io/v1/validatingwebhookconfigurations': {
      metadata: { name: 'policy' },
      webhooks: [webhook],
    },
    'apiregistration.k8s.io/v1/apiservices': apiService('extension.example.com', 'v1', missingService),
  }))
    t.equal((await setUp.post(`/apis/${path}`, object)).code, 201, path);
  await stop();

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
