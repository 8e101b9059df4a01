import t from 'tap';
import { gatewayGroup } from '../../apimachinery/gateway-api.ts';
import { nginxPrefix } from '../../apimachinery/ingress-class.ts';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { customresourcedefinitions, ingresses, namespaces } from '../../apimachinery/types/resources.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { serveApi } from '../testing/serve-api.ts';

const backend = { service: { name: 'web', port: { number: 80 } } };
const specWith = (length: number) => ({
  rules: [
    { http: { paths: Array.from({ length }, (_, index) => ({ path: `/${index}`, pathType: 'Exact', backend })) } },
  ],
});
const ingress = (namespace: string, name: string, paths: number, annotations = {}) => ({
  metadata: { namespace, name, annotations },
  spec: specWith(paths),
});

const store = new MemoryStore();
const unlimited = await serveApi(t, { store });
await unlimited.client.create(ingresses, ingress('default', 'old', 20));
const { client: admin } = await serveApi(t, { store, settings: { maxRoutesPerNamespace: 10 } });
const create = (...args: Parameters<typeof ingress>) => admin.create(ingresses, ingress(...args));
for (const name of ['shop', 'burst', 'large', 'gateway']) await admin.create(namespaces, { metadata: { name } });

await t.test('each namespace has its own budget, and a deletion frees it', async (t) => {
  await admin.create(ingresses, ingress('shop', 'trial', 10), { dryRun: true });
  await create('shop', 'a', 6);
  await create('shop', 'b', 4);
  await t.rejects(create('shop', 'c', 1), /namespace shop would have 11 routes, and its budget is 10/);
  await admin.delete(ingresses, { namespace: 'shop', name: 'a' });
  await t.resolves(create('shop', 'c', 6));
});

await t.test('a namespace that is over its budget can shrink, but not grow', async (t) => {
  const resize = (paths: number) =>
    admin.patch(ingresses, { namespace: 'default', name: 'old' }, { spec: specWith(paths) }, { type: 'merge' });
  await t.resolves(resize(15));
  await t.rejects(resize(16), /would have 16 routes/);
});

await t.test('concurrent writes share the budget, also with generated names', async (t) => {
  const generated = () => ({ metadata: { namespace: 'burst', generateName: 'web-' }, spec: specWith(2) });
  await Promise.allSettled(Array.from({ length: 20 }, () => admin.create(ingresses, generated())));
  t.equal((await admin.list(ingresses, { namespace: 'burst' })).items.length, 5);
});

await t.test('long annotations count for each path that gets them', async (t) => {
  const long = '#'.repeat(9000);
  await t.rejects(create('large', 'a', 4, { [`${nginxPrefix}configuration-snippet`]: long }), /would have 12 routes/);
  await create('large', 'a', 4, { description: long });
  await t.rejects(create('large', 'b', 1, { [`${nginxPrefix}server-snippet`]: long }), /would have 15 routes/);
});

await t.test('HTTPRoutes and Ingresses share the budget', async (t) => {
  const [kind, plural] = ['HTTPRoute', 'httproutes'];
  const definition = customDefinition(kind, {
    group: gatewayGroup,
    versions: [crdVersion('v1'), crdVersion('v1beta1')],
  });
  definition.metadata.annotations = { 'api-approved.kubernetes.io': 'unapproved' };
  await admin.create(customresourcedefinitions, definition);
  const httproutes = { ...ingresses, group: gatewayGroup, version: 'v1beta1', resource: plural, kind, definition: '' };
  await eventually('the CRD', () => admin.list(httproutes));
  const route = (name: string, spec: object) =>
    admin.create(httproutes, {
      apiVersion: `${gatewayGroup}/v1beta1`,
      kind,
      metadata: { namespace: 'gateway', name },
      spec,
    });

  await route('a', { hostnames: ['a.test', 'b.test'], rules: [{ matches: [{}, {}], backendRefs: [{}, {}] }] });
  await route('malformed', { hostnames: 7, rules: [null, { matches: 'all' }] });
  await t.rejects(create('gateway', 'a', 2), /would have 11 routes/);
  await create('gateway', 'a', 1);
  await t.rejects(route('b', {}), /would have 11 routes/);
});
