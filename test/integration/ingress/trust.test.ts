// What the proxy takes from nodes and namespaces: the choice of nodes, their reports, and --strict-namespaces.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { publishChallenges } from '../../../daemon/acme/challenges.ts';
import { ingressNodeLabel } from '../../../daemon/apimachinery/balsa/ingress-nodes.ts';
import type { Gateway, GatewayRoute } from '../../../daemon/apimachinery/gateway-api.ts';
import { nginxPrefix, servingLabel } from '../../../daemon/apimachinery/ingress-class.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { gatewayResource } from '../../../daemon/gateway/gateway-objects.ts';
import { socketName } from '../../../daemon/haproxy/encoding.ts';
import { type NodeReport, reportAnnotation } from '../../../daemon/haproxy/serving-nodes.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { gatewayObject, resourceOf } from './gateway-crds.ts';
import { ask, nodeAddress, ruleOf, startLab, until, upstreamAddress } from './lab.ts';

if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  const namespace = 'default';
  const web = { namespace, name: 'web' };
  const poolAddress = '10.9.0.100';
  const reaches = (by: string | number, url: string) =>
    until(`${url} at ${by}`, async () => (await ask(url)).by === by);

  function createIngress(name: string, service: string, annotations = {}, inNamespace = namespace) {
    const rules = [ruleOf(`${name}.test`, service, { port: service === 'outside' ? port : 80 })];
    return lab.ingress({ namespace: inNamespace, name, annotations }, { rules });
  }

  const create = (kind, name, spec) => admin.create(resourceOf(kind), gatewayObject(kind, name, spec));

  /** A Ready node without a real HAProxy, which claims to serve everything but `findings`. */
  function addNode(name: string, address: string, findings: Partial<NodeReport>) {
    const sockets = [socketName({ address: poolAddress, port: 80 })];
    const report = JSON.stringify({ ports: { ingress: [80], gateway: [80] }, sockets, ...findings });
    return admin.create(resources.nodes, {
      metadata: { name, labels: { [servingLabel]: 'true' }, annotations: { [reportAnnotation]: report } },
      spec: {},
      status: { addresses: [{ type: 'InternalIP', address }], conditions: [{ type: 'Ready', status: 'True' }] },
    });
  }

  const gatewayAddresses = async () =>
    (await admin.get(gatewayResource<Gateway>('Gateway'), web)).status?.addresses?.map(({ value }) => value) ?? [];
  const ingressAddresses = async () =>
    (await admin.get(resources.ingresses, web)).status?.loadBalancer?.ingress?.map(({ ip }) => ip) ?? [];
  const acceptanceOf = (name: string) =>
    until(`the status of ${name}`, async () => {
      const { status } = await admin.get(gatewayResource<GatewayRoute>('HTTPRoute'), { namespace, name });
      return status?.parents?.[0]?.conditions?.find(({ type }) => type === 'Accepted')?.reason;
    });

  const { port } = await lab.service('web');
  await lab.installGatewayApi();
  const gatewaySpec = { gatewayClassName: 'balsa', listeners: [{ name: 'http', protocol: 'HTTP', port: 80 }] };
  await create('Gateway', 'web', gatewaySpec);
  await createIngress('web', 'web', { 'kubernetes.io/tls-acme': 'true' });
  await lab.start();

  await t.test('it takes two nodes to mark a route as refused', async (t) => {
    const findings = {
      rejected: ['HTTPRoute/default/rejected'],
      conflicts: [{ key: 'HTTPRoute/default/lost', message: 'taken', isTotal: true }],
    };
    await addNode('two', '10.9.0.12', findings);
    await until('both nodes in the status', async () => (await gatewayAddresses()).length === 2);
    for (const name of ['rejected', 'lost']) {
      await create('HTTPRoute', name, { parentRefs: [{ name: 'web' }], hostnames: [`${name}.test`] });
      t.equal(await acceptanceOf(name), 'Accepted', name);
    }

    await addNode('three', '10.9.0.13', findings);
    await until('the rejection', async () => (await acceptanceOf('rejected')) === 'UnsupportedValue');
    await until('the conflict', async () => (await acceptanceOf('lost')) === 'PathConflict');
  });

  await t.test('--strict-namespaces closes the routes that lead out of their namespace', async (t) => {
    for (const inNamespace of [namespace, 'kube-system'])
      await lab.externalName('outside', upstreamAddress, inNamespace);
    const guard = (name: string, host: string) =>
      createIngress(name, 'web', { [`${nginxPrefix}auth-url`]: `http://${host}/` });
    await createIngress('external', 'outside');
    await guard('address', `${upstreamAddress}:${port}`);
    for (const host of ['external.test', 'address.test']) await reaches('web', host);

    await lab.start({ settings: { strictNamespaces: true } });
    for (const host of ['external.test', 'address.test']) await reaches(403, host);
    t.match(await lab.event('external', 'UnsupportedBackend'), /ExternalName, which the cluster's --strict-namespaces/);
    t.match(await lab.event('address', 'RouteClosed'), /use <service>\.default\.svc/);

    await lab.service('login', { namespace: 'other' });
    await lab.service('login', {
      handler: ({ headers }, response) => response.writeHead(headers.cookie ? 200 : 401).end(),
    });
    await guard('foreign', 'login.other.svc');
    await guard('own', 'login.default.svc.cluster.local');
    await createIngress('login', 'login');
    await createIngress('system', 'outside', {}, 'kube-system');
    await reaches('web', 'system.test');
    await reaches(403, 'foreign.test');
    for (const host of ['own.test', 'login.test']) await reaches(401, host);
    t.equal((await ask('own.test', { headers: { cookie: 'a=b' } })).by, 'web');

    const spec = { type: 'ExternalName', externalName: upstreamAddress };
    await lab.mergePatch(resources.services, { namespace, name: 'login' }, { spec });
    for (const host of ['own.test', 'login.test']) await reaches(403, host);
  });

  await t.test('addresses, conditions and ACME follow the labelled nodes', async (t) => {
    const label = (value: string | null) =>
      lab.mergePatch(resources.nodes, { name: 'one' }, { metadata: { labels: { [ingressNodeLabel]: value } } });
    const pool = [`${poolAddress}/32`];
    const informers = await lab.allocateFrom(t, pool);
    await informers.start();
    // The slices of the proxy's Service and of the pool's address are the only ones that name nodes.
    const nodesInSlices = async () => {
      const { items } = await admin.list(resources.endpointslices);
      return items.flatMap(({ endpoints }) => endpoints ?? []).flatMap(({ nodeName }) => nodeName ?? []);
    };

    await label('true');
    await lab.start({ onlyLabelledNodes: true, pool });
    await create('Gateway', 'pooled', gatewaySpec);
    for (const addresses of [ingressAddresses, gatewayAddresses])
      await until('only the labelled node in the status', async () => (await addresses()).join() === nodeAddress);
    await until('only the labelled node in the slices', async () => (await nodesInSlices()).join() === 'one,one');
    await until('the other nodes are not heard', async () => (await acceptanceOf('rejected')) === 'Accepted');
    const { signal } = new AbortController();
    const late = await publishChallenges(admin, 'default/web', [`token.${'a'.repeat(43)}`], signal, {
      onlyLabelledNodes: true,
    });
    t.same(late, [], 'ACME waits for no other node');

    await label(null);
    await until('no keys on the disk', () => !readdirSync(join(lab.directory, 'ingress')).join().includes('config-'));
    await t.rejects(ask('web.test'), { code: 'ECONNREFUSED' });
    for (const served of [ingressAddresses, gatewayAddresses, nodesInSlices])
      await until('no node takes over', async () => (await served()).length === 0);
    for (const name of ['own', 'pooled']) t.match(await lab.event(name, 'NoIngressNode'), ingressNodeLabel);

    await label('true');
    await reaches('web', 'web.test');
  });
}
