import { Agent } from 'node:http';
import fc from 'fast-check';
import t from 'tap';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { gatewayCrds, resourceOf } from './gateway-crds.ts';
import { ask, echo, startLab, until, upstreamAddress } from './lab.ts';
import { type Claim, contests, expected, headerMarks, marks, objectOf, probes, tenants } from './tenant-model.ts';

const rounds = Number(process.env['BALSA_TEST_ROUNDS'] ?? 1);
const firstSeed = Number(process.env['BALSA_TEST_SEED'] ?? 1);
const hostsPerRound = 30;
const query = `?${marks.map(({ name, value }) => `${name}=${value}`).join('&')}`;

/** What one namespace can do to the requests and pods of another. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  const resourceFor = ({ kind }) => (kind === 'Ingress' ? resources.ingresses : resourceOf(kind));
  const create = (object) => admin.create(resourceFor(object), object);
  const plain = (namespace: string, kind: Claim['kind'], name: string, host = name, path = '/') =>
    objectOf({ namespace, kind, type: 'Prefix', path, conditions: 0 }, name, host);
  const gateway = (namespace: string, name: string, listener: object) => ({
    apiVersion: 'gateway.networking.k8s.io/v1',
    kind: 'Gateway',
    metadata: { namespace, name },
    spec: { gatewayClassName: 'balsa', listeners: [{ name: 'one', ...listener }] },
  });
  let count = 0;
  const applied = async (): Promise<void> => {
    const names = [`mark-${count++}`, `mark-${count++}`];
    await create(plain('other', 'Ingress', names[0]));
    await create(plain('other', 'HTTPRoute', names[1]));
    for (const name of names) await until(name, async () => (await ask(name)).by === 'other');
  };

  for (const crd of gatewayCrds) await admin.create(resources.customresourcedefinitions, crd);
  for (const name of tenants) await admin.create(resources.namespaces, { metadata: { name } });
  const ports: Record<string, number> = {};
  for (const namespace of [...tenants, 'other']) {
    ports[namespace] = (await lab.service('app', { namespace, handler: echo(namespace) })).port;
    await eventually('the CRDs', () => create(gateway(namespace, 'own', { port: 80, protocol: 'HTTP' })));
  }
  await eventually('the CRDs', () => admin.list(resourceOf('HTTPRoute')));
  // It answers 503, and must get no request for a tenant's host.
  await admin.create(resources.ingresses, {
    metadata: { namespace: 'default', name: 'fallback' },
    spec: { ingressClassName: 'balsa', defaultBackend: { service: { name: 'none', port: { number: 80 } } } },
  });
  await lab.start();

  for (let seed = firstSeed; seed < firstSeed + rounds; seed++)
    await t.test(`generated objects load, and requests go where the model says: seed ${seed}`, async (t) => {
      const all = fc.sample(contests, { seed, numRuns: hostsPerRound });
      const hostOf = (index: number): string => `h${index}.s${seed}${`.${'x'.repeat(56)}`.repeat(index % 5)}.test`;
      const objects = all.flatMap((claims, index) =>
        claims.map((claim) => objectOf(claim, `o${index}`, hostOf(index))),
      );
      for (const object of objects) await create(object);
      await applied();
      const agent = new Agent({ keepAlive: true });
      const headers = Object.fromEntries(headerMarks.map(({ name, value }) => [name, value]));
      const wrong: string[] = [];
      for (const [index, claims] of all.entries()) {
        // Canaries alone leave the host unknown.
        if (claims.every(({ type }) => type === 'canary')) continue;
        const answers = await Promise.all(
          probes.map(({ path, isMarked }) =>
            ask(hostOf(index) + path + (isMarked ? query : ''), { agent, headers: isMarked ? headers : {} }),
          ),
        );
        const at = probes.findIndex((probe, place) => !expected(claims, probe).includes(answers[place].by));
        if (at >= 0)
          wrong.push(
            `${claims.map(Object.values).join(' ')}: ${Object.values(probes[at])} went to ${answers[at].by}`.replace(
              /x{9,}/g,
              'x',
            ),
          );
      }
      agent.destroy();
      t.same(wrong, []);
      const { items } = await admin.list(resources.events, { fieldSelector: 'reason=RejectedByHAProxy' });
      t.same(
        items.map(({ message }) => message),
        [],
      );
      for (const object of objects) await admin.delete(resourceFor(object), object.metadata);
    });

  await t.test(
    'a route loads with all the hostnames, rules, matches and header changes that its schema allows',
    async (t) => {
      const times = (length: number, make) => Array.from({ length }, (_, index) => make(index));
      const changes = {
        set: headerMarks,
        add: times(16, (index) => ({ name: `add-${index}`, value: 'v' })),
        remove: times(16, (index) => `remove-${index}`),
      };
      const route = plain('t1', 'HTTPRoute', 'largest');
      route.spec.hostnames = times(16, (index) => `largest-${index}`);
      route.spec.rules = times(16, (rule) => ({
        matches: times(8, (match) => ({ path: { value: `/${rule}/${match}` }, queryParams: marks })),
        filters: [
          { type: 'RequestHeaderModifier', requestHeaderModifier: changes },
          { type: 'ResponseHeaderModifier', responseHeaderModifier: changes },
        ],
        backendRefs: [{ name: 'app', port: 80 }],
      }));
      await create(route);
      await applied();
      const { seen, headers } = await ask(`largest-15/15/7${query}`);
      const [{ name, value }] = headerMarks;
      t.same([seen?.headers[name], headers[name]], [value, value]);
      await admin.delete(resourceOf('HTTPRoute'), route.metadata);
    },
  );

  await t.test('wildcards, certificates, shared Gateways, and an old Ingress with a new host', async (t) => {
    const attached = (route) => ({ ...route, spec: { ...route.spec, parentRefs: [{ namespace: 't1', name: 'tls' }] } });
    const withTls = (ingress, entry) => ({
      ...ingress,
      spec: { ...ingress.spec, tls: [{ secretName: 'tls', ...entry }] },
    });
    for (const namespace of tenants) await lab.tlsSecret(namespace, 'tls', namespace, '*.shop.test', '*.blog.test');
    const tls = { certificateRefs: [{ name: 'tls' }] };
    await create(
      gateway('t1', 'tls', {
        port: 443,
        protocol: 'HTTPS',
        hostname: '*.shop.test',
        tls,
        allowedRoutes: { namespaces: { from: 'All' } },
      }),
    );
    await create(plain('t1', 'Ingress', 'aged'));
    await create(plain('t1', 'HTTPRoute', 'wild', '*.wild.test', '/a'));
    await create(attached(plain('t2', 'HTTPRoute', 'shop', 'a.shop.test', '/a')));
    await create(withTls(plain('t2', 'Ingress', 'blog', 'a.blog.test'), {}));
    await create(attached(plain('t3', 'HTTPRoute', 'shop', 'a.shop.test', '/a/b')));
    await create(withTls(plain('t3', 'Ingress', 'thief', '*.wild.test'), { hosts: ['a.shop.test', '*.blog.test'] }));
    await until('the record', async () =>
      (
        await admin.get(resources.configmaps, { namespace: 'kube-system', name: 'balsa-ingress-hosts' })
      ).data.hosts.includes('a.blog.test t2'),
    );
    const move = [{ op: 'add', path: '/spec/rules/0/host', value: 'a.blog.test' }];
    await admin.patch(resources.ingresses, { namespace: 't1', name: 'aged' }, move, { type: 'json' });
    await applied();
    t.equal((await ask('x.wild.test/a')).by, 't1');
    t.match(await ask('a.shop.test/a', { tls: true }), { by: 't2', certificate: 't1' });
    t.equal((await ask('a.shop.test/a/b', { tls: true })).by, 't3', 'the routes of one Gateway are merged');
    t.match(await ask('a.blog.test', { tls: true }), { by: 't2', certificate: 't2' });
    t.match(await lab.event('thief', 'PathConflict'), 'HTTPRoute t1/wild already serves');
  });

  await t.test("annotations hold for their own namespace's paths of a shared host", async (t) => {
    await create(plain('t1', 'Ingress', 'shared'));
    for (const [name, path, annotations] of [
      ['root', '/blog', { 'app-root': '/blog' }],
      ['guard', '/.*/admin', { 'use-regex': 'true', 'whitelist-source-range': '192.0.2.1' }],
      ['stream', '/', { 'ssl-passthrough': 'true' }],
    ]) {
      const ingress = plain('t2', 'Ingress', name, 'shared', path);
      for (const [key, value] of Object.entries(annotations))
        ingress.metadata.annotations[`nginx.ingress.kubernetes.io/${key}`] = value;
      await create(ingress);
    }
    await applied();
    for (const [path, by] of Object.entries({ '/': 't1', '/x/admin': 't1', '/blog': 't2', '/blog/admin': 403 }))
      t.equal((await ask(`shared${path}`, { tls: true })).by, by, path);
  });

  await t.test('an ExternalName and auth-url reach only what NetworkPolicies allow', async (t) => {
    await admin.create(resources.serviceaccounts, { metadata: { namespace: 't1', name: 'app' } });
    const metadata = { namespace: 't1', name: 'app' };
    const pod = await admin.create(resources.pods, {
      metadata,
      spec: { serviceAccountName: 'app', containers: [{ name: 'c', image: 'i' }] },
    });
    await admin.update(
      resources.pods,
      { ...pod, status: { ...pod.status, podIP: upstreamAddress, podIPs: [{ ip: upstreamAddress }] } },
      { subresource: 'status' },
    );
    for (const namespace of tenants) {
      await admin.create(resources.services, {
        metadata: { namespace, name: 'far' },
        spec: { type: 'ExternalName', externalName: upstreamAddress },
      });
      const ingress = plain(namespace, 'Ingress', `far-${namespace}`);
      ingress.spec.rules[0].http.paths[0].backend.service = { name: 'far', port: { number: ports.t1 } };
      await create(ingress);
    }
    const guarded = plain('t3', 'Ingress', 'auth');
    guarded.metadata.annotations = { 'nginx.ingress.kubernetes.io/auth-url': `http://${upstreamAddress}:${ports.t1}/` };
    await create(guarded);
    const answer = (wanted: string) =>
      until(
        wanted,
        async () =>
          (await Promise.all(['far-t1', 'far-t2', 'far-t3', 'auth'].map((host) => ask(host))))
            .map(({ by }) => by)
            .join() === wanted,
      );
    await answer('t1,t1,t1,t3');
    const from = [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 't2' } } }];
    await admin.create(resources.networkpolicies, { metadata, spec: { podSelector: {}, ingress: [{ from }] } });
    await answer('t1,t1,403,403');
    t.match(await lab.event('far-t3', 'DeniedByNetworkPolicy'), 'a pod of namespace t3');
    await admin.delete(resources.networkpolicies, metadata);
    await answer('t1,t1,t1,t3');
  });
}
