import { Agent } from 'node:http';
import * as fc from 'fast-check';
import t from 'tap';
import { gatewayControllerName } from '../../../daemon/apimachinery/gateway-api.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { isFullRun } from '../../harness/short-form.ts';
import { gatewayObject, resourceOf } from './gateway-crds.ts';
import { ask, backendOf, echo, nginxAnnotations, startLab, until, upstreamAddress } from './lab.ts';
import {
  type Claim,
  contests,
  expected,
  headerMarks,
  marks,
  objectOf,
  probes,
  sharing,
  tenants,
} from './tenant-model.ts';

const rounds = Number(process.env['BALSA_TEST_ROUNDS'] ?? (isFullRun ? 40 : 1));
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
  const gateway = (namespace: string, name: string, listener: object) => {
    const listeners = [{ name: 'one', ...listener }];
    return gatewayObject('Gateway', name, { gatewayClassName: 'balsa', listeners }, { namespace });
  };
  const share = (object, namespaces: string) =>
    lab.mergePatch(resourceFor(object), object.metadata, { metadata: { annotations: sharing(namespaces) } });
  const statusOf = async (object) => (await admin.get(resourceFor(object), object.metadata)).status;
  const answersTo = async (...urls: string[]) =>
    (await Promise.all(urls.map((url) => ask(url)))).map(({ by }) => by).join();
  const record = { namespace: 'kube-system', name: 'balsa-ingress-hosts' };
  const recorded = (key: string, text: string) =>
    until(`${text} in the record`, async () =>
      (await admin.get(resources.configmaps, record)).data[key].includes(text),
    );
  let count = 0;
  const applied = async (): Promise<void> => {
    const names = [`mark-${count++}`, `mark-${count++}`];
    await create(plain('other', 'Ingress', names[0]));
    await create(plain('other', 'HTTPRoute', names[1]));
    for (const name of names) await until(name, async () => (await ask(name)).by === 'other');
  };

  await lab.installGatewayApi();
  for (const name of tenants) await admin.create(resources.namespaces, { metadata: { name } });
  const ports: Record<string, number> = {};
  for (const namespace of [...tenants, 'other']) {
    ports[namespace] = (await lab.service('app', { namespace, handler: echo(namespace) })).port;
    await create(gateway(namespace, 'own', { port: 80, protocol: 'HTTP' }));
  }
  // It answers 503, and must get no request for a tenant's host.
  await lab.ingress({ name: 'fallback' }, { defaultBackend: backendOf('none') });
  // As an earlier release leaves them: served, and not in the record of hosts.
  for (const [namespace, path] of Object.entries({ t1: '/', t2: '/a' })) {
    const ingress = await create(plain(namespace, 'Ingress', 'upgraded', 'upgraded', path));
    const status = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } };
    await admin.update(resources.ingresses, { ...ingress, status }, { subresource: 'status' });
  }
  await create(gatewayObject('GatewayClass', 'balsa', { controllerName: gatewayControllerName }));
  const upgraded = await create(plain('t3', 'HTTPRoute', 'upgraded', 'upgraded', '/a/b'));
  const conditions = [{ type: 'Accepted', status: 'True' }];
  const parents = [{ parentRef: { name: 'own' }, controllerName: gatewayControllerName, conditions }];
  await admin.update(resourceOf('HTTPRoute'), { ...upgraded, status: { parents } }, { subresource: 'status' });
  await lab.start({ settings: { traefikClass: true } });

  await t.test(
    'namespaces that split a host before an upgrade keep their paths, and no other joins them',
    async (t) => {
      await recorded('routes', 'upgraded t3');
      await recorded('ingresses', 'upgraded t2');
      await admin.create(resources.namespaces, { metadata: { name: 't4' } });
      await create(plain('t4', 'Ingress', 'upgraded', 'upgraded', '/c'));
      await applied();
      t.equal(await answersTo('upgraded/', 'upgraded/a', 'upgraded/a/b', 'upgraded/c'), 't1,t2,t3,t1');
    },
  );

  for (let seed = firstSeed; seed < firstSeed + rounds; seed++)
    await t.test(`generated objects load, and requests go where the model says: seed ${seed}`, async (t) => {
      const all = await fc.sample(contests, { seed, numRuns: hostsPerRound });
      const hostOf = (index: number): string => `a.h${index}.s${seed}${`.${'x'.repeat(56)}`.repeat(index % 5)}.test`;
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
    const allowedRoutes = { namespaces: { from: 'All' } };
    await create(gateway('t1', 'tls', { port: 443, protocol: 'HTTPS', hostname: '*.shop.test', tls, allowedRoutes }));
    await create(plain('t1', 'Ingress', 'aged'));
    await create(plain('t1', 'HTTPRoute', 'wild', '*.wild.test', '/a'));
    await create(attached(plain('t2', 'HTTPRoute', 'shop', 'a.shop.test', '/a')));
    await create(withTls(plain('t2', 'Ingress', 'blog', 'a.blog.test'), {}));
    await create(attached(plain('t3', 'HTTPRoute', 'shop', 'a.shop.test', '/a/b')));
    await create(withTls(plain('t3', 'Ingress', 'thief', '*.wild.test'), { hosts: ['a.shop.test', '*.blog.test'] }));
    await recorded('hosts', 'a.blog.test t2');
    const move = [{ op: 'add', path: '/spec/rules/0/host', value: 'a.blog.test' }];
    await admin.patch(resources.ingresses, { namespace: 't1', name: 'aged' }, move, { type: 'json' });
    await applied();
    t.equal((await ask('x.wild.test/a')).by, 't1');
    t.match(await ask('a.shop.test/a', { tls: true }), { by: 't2', certificate: 't1' });
    t.equal((await ask('a.shop.test/a/b', { tls: true })).by, 't3', 'the routes of one Gateway are merged');
    t.match(await ask('a.blog.test', { tls: true }), { by: 't2', certificate: 't2' });
    t.match(await lab.event('thief', 'PathConflict'), 'HTTPRoute t1/wild already serves');
  });

  await t.test('whoever loses is told why, and is served once the host is shared', async (t) => {
    const tls = { certificateRefs: [{ name: 'tls' }] };
    await create(gateway('t1', 'site', { port: 443, protocol: 'HTTPS', hostname: 'site', tls }));
    const owner = plain('t1', 'HTTPRoute', 'site');
    owner.spec.parentRefs.push({ name: 'site' });
    await create(owner);
    const ingress = await create(plain('t2', 'Ingress', 'loser', 'site', '/a'));
    const route = await create(plain('t2', 'HTTPRoute', 'total', 'site', '/b'));
    const partial = plain('t3', 'HTTPRoute', 'partial', 'site', '/c');
    partial.spec.hostnames.push('elsewhere');
    await create(partial);
    const conflictOf = async (object) =>
      (await statusOf(object)).parents[0].conditions.find(({ reason }) => reason === 'PathConflict');
    const message = /HTTPRoute t1\/site already serves .* -n t1 httproute site balsa.io\/share-hosts-with=t\d$/;
    t.match(await lab.event('loser', 'PathConflict'), message);
    t.match(await until('the status', () => conflictOf(route)), { type: 'Accepted', status: 'False', message });
    t.match(await until('the status', () => conflictOf(partial)), { type: 'PartiallyInvalid', message });
    await until('no address', async () => !(await statusOf(ingress))?.loadBalancer?.ingress);
    await share(owner, 'other, t2');
    await until(
      'the statuses',
      async () => (await statusOf(ingress)).loadBalancer.ingress && !(await conflictOf(route)),
    );
    await applied();
    t.equal(await answersTo('site/', 'site/a', 'site/b', 'site/c'), 't1,t2,t2,t1');
  });

  await t.test('an old object takes nothing by a new wildcard or host', async (t) => {
    const ingress = await create(plain('t1', 'Ingress', 'edited'));
    const route = await create(plain('t1', 'HTTPRoute', 'edited'));
    await create(plain('t2', 'Ingress', 'settled', 'a.edited.test'));
    await recorded('ingresses', 'a.edited.test t2');
    for (const [object, path, value] of [
      [ingress, '/spec/rules/0/host', '*.edited.test'],
      [route, '/spec/hostnames/0', 'a.edited.test'],
    ])
      await admin.patch(resourceFor(object), object.metadata, [{ op: 'replace', path, value }], { type: 'json' });
    await applied();
    t.equal(await answersTo('a.edited.test', 'b.edited.test'), 't2,t1');
  });

  await t.test("a wildcard keeps its names from others' certificates and listeners", async (t) => {
    for (const [namespace, host] of Object.entries({ t1: '*.kept.test', t2: 'a.kept.test' })) {
      const ingress = plain(namespace, 'Ingress', 'kept', host);
      await create({ ...ingress, spec: { ...ingress.spec, tls: [{ secretName: 'tls', hosts: [host] }] } });
    }
    const tls = { certificateRefs: [{ name: 'tls' }] };
    await create(gateway('t3', 'kept', { port: 443, protocol: 'HTTPS', hostname: 'b.kept.test', tls }));
    await applied();
    for (const host of ['a.kept.test', 'b.kept.test'])
      t.match(await ask(host, { tls: true }), { by: 't1', certificate: 't1' }, host);
  });

  await t.test(
    "beside another's `/`, a host's first namespace adds below its own paths, and answers challenges",
    async (t) => {
      const challenge = '/.well-known/acme-challenge';
      await create(plain('t1', 'Ingress', 'split', 'split', '/a'));
      const { metadata } = await create(plain('t2', 'Ingress', 'split'));
      await until('the next second', async () => Date.now() > Date.parse(metadata.creationTimestamp) + 1000);
      const guard = plain('t1', 'Ingress', 'split-admin', 'split', '/a/admin');
      guard.metadata.annotations['nginx.ingress.kubernetes.io/whitelist-source-range'] = '192.0.2.1';
      await create(guard);
      for (const namespace of ['t1', 't3'])
        await create(plain(namespace, 'Ingress', 'solver', 'split', `${challenge}/${namespace}`));
      await applied();
      t.equal(await answersTo('split/a/admin', `split${challenge}/t1`, `split${challenge}/t3`), '403,t1,t2');
    },
  );

  await t.test("rules without a host lock nobody out, and get no requests for another's host", async (t) => {
    const route = plain('t1', 'HTTPRoute', 'hostless', '', '/any');
    route.spec.hostnames = [];
    await create(route);
    await create(plain('t1', 'HTTPRoute', 'named', 'named', '/a'));
    await create(plain('t2', 'Ingress', 'named', 'named', '/any/b'));
    await create(plain('t2', 'Ingress', 'hostless', ''));
    await create(plain('t3', 'Ingress', 'hostless', '', '/c'));
    await applied();
    t.equal(await answersTo('named/any/b', 'named/b', 'named/c'), 't1,404,404');
    t.equal(await answersTo('unknown/any', 'unknown/b', 'unknown/c'), 't1,t2,t3');
  });

  await t.test("annotations hold for their own namespace's paths of a shared host", async (t) => {
    await share(await create(plain('t1', 'Ingress', 'shared')), 't2');
    for (const [name, path, annotations] of [
      ['root', '/blog', { 'app-root': '/blog' }],
      ['guard', '/.*/admin', { 'use-regex': 'true', 'whitelist-source-range': '192.0.2.1' }],
      ['stream', '/', { 'ssl-passthrough': 'true' }],
    ]) {
      const ingress = plain('t2', 'Ingress', name, 'shared', path);
      Object.assign(ingress.metadata.annotations, nginxAnnotations(annotations));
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
      await lab.externalName('far', upstreamAddress, namespace);
      const ingress = plain(namespace, 'Ingress', `far-${namespace}`);
      ingress.spec.rules[0].http.paths[0].backend.service = { name: 'far', port: { number: ports.t1 } };
      await create(ingress);
    }
    const guarded = plain('t3', 'Ingress', 'auth');
    guarded.metadata.annotations = { 'nginx.ingress.kubernetes.io/auth-url': `http://${upstreamAddress}:${ports.t1}/` };
    await create(guarded);
    const answer = (wanted: string) =>
      until(wanted, async () => (await answersTo('far-t1', 'far-t2', 'far-t3', 'auth')) === wanted);
    await answer('t1,t1,t1,t3');
    const from = [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 't2' } } }];
    await admin.create(resources.networkpolicies, { metadata, spec: { podSelector: {}, ingress: [{ from }] } });
    await answer('t1,t1,403,403');
    t.match(await lab.event('far-t3', 'DeniedByNetworkPolicy'), 'a pod of namespace t3');
    await admin.delete(resources.networkpolicies, metadata);
    await answer('t1,t1,t1,t3');
  });
}
