import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { crdOf, customKind } from '../../../daemon/apimachinery/testing/custom-kind.ts';
import { dockerArchive, ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { demoPod, service } from '../../harness/manifests.ts';
import { builtPrograms, createTestNodes, eventually, requireRoot } from '../../harness/test-node.ts';

/** A first week on a server and an agent: manifests, own images, node options, DNS settings and load balancers without a pool. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const [server, agent] = createTestNodes(t, 2);
const externalIp = '203.0.113.7';
const busybox = readFileSync(staticBusybox()!);

function write(path: string, content: string | Buffer | object[]): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, Array.isArray(content) ? content.map((one) => JSON.stringify(one)).join('\n---\n') : content);
  return path;
}
const manifest = (name: string, content: string | object[]) =>
  write(join(server.directory, 'manifests', name), content);
const get = async (...what: string[]) => JSON.parse(await server.kubectl(['get', ...what, '-o', 'json']));
const event = (name: string, text: RegExp) =>
  eventually(`an event of ${name}: ${text}`, async () =>
    (await get('events', '-A', `--field-selector=involvedObject.name=${name}`)).items.find(({ message }) =>
      text.test(message),
    ),
  );

/** An image that serves `text` on port 8080. */
const image = (name: string | undefined, text: string, files = {}) => ({
  name,
  files: { busybox, 'www/index.html': text, ...files },
  command: ['/busybox', 'httpd', '-f', '-p', '8080', '-h', '/www'],
});
const podOnNode = (name: string, nodeName: string, imageName: string, spec = {}) =>
  demoPod(name, { nodeName, terminationGracePeriodSeconds: 0, container: { name, image: imageName }, ...spec });
const balancer = (name: string, app: string, port: number, spec = {}) =>
  service(name, { type: 'LoadBalancer', selector: { app }, ports: [{ port, targetPort: 8080 }], ...spec });
const ready = (name: string) =>
  eventually(`${name} is ready`, async () => (await get('pod', name)).status.containerStatuses?.[0].ready, 120_000);
const inPod = (name: string, ...command: string[]) => server.kubectl(['exec', name, '--', '/busybox', ...command]);

const widgets = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  ...crdOf(customKind('Widget')),
};
manifest('1-widget.yaml', [
  { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'w', namespace: 'shop' } },
]);
manifest('2-rest.yaml', [widgets, { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } }]);
manifest('dns.yaml', [
  {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'coredns-custom', namespace: 'kube-system' },
    data: { 'home.server': 'home {\n log\n hosts {\n  192.0.2.3 nas.home\n }\n}' },
  },
]);
manifest('pods.yaml', [
  podOnNode('preloaded', server.name, 'preloaded:1', {
    dnsPolicy: 'Default',
    containers: [{ name: 'a', image: 'preloaded:1', imagePullPolicy: 'Never' }],
  }),
  // No tag, so the pull policy is Always.
  podOnNode('own', agent.name, 'localhost/own'),
]);
write(
  join(server.dataDir, 'images/preloaded.tar.gz'),
  gzipSync(await tarOf(await ociArchive(image('preloaded:1', 'preloaded')))),
);
server.configure(
  `--resolv-conf=${write(join(server.directory, 'resolv.conf'), 'nameserver 192.0.2.53\nsearch corp.example\n')}`,
);
server.configure(`--manifests-dir=${server.directory}/manifests`);
await server.start();
const { token, address } = JSON.parse((await server.balsactl('token', 'create', '-o', 'json')).stdout);
agent.configure(`--join=${address}`, `--token=${token}`, `--node-external-ip=${externalIp}`);
agent.configure('--node-label=site=shop', '--node-label=tier=edge', '--node-taint=edge=yes:NoSchedule');
mkdirSync(join(agent.directory, 'notes'));
agent.configure(`--images-dir=${agent.directory}/notes`);
await agent.start();

await t.test('the manifests directory', async (t) => {
  await eventually('an object before its CRD and its namespace', () => get('-n', 'shop', 'widget', 'w'));
  rmSync(join(server.directory, 'manifests/1-widget.yaml'));
  const typo = manifest('typo.yaml', 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: typo}\ndta: {a: b}\n');
  const status = await eventually('the failure is shown', async () => {
    const result = await server.balsactl('status');
    return /manifests\/typo.yaml +unhealthy/.test(result.stdout) && result;
  });
  t.match(status, { code: 1, stdout: /ConfigMap\/typo: .*dta/ });
  write(typo, readFileSync(typo, 'utf8').replace('dta', 'data'));
  t.same((await eventually('the mended file is applied', () => get('configmap', 'typo'))).data, { a: 'b' });
  t.ok(await get('-n', 'shop', 'widget', 'w'), 'a removed file deletes nothing');
});

await t.test('images', async (t) => {
  await event('own', /Failed to pull/);
  // More than any buffer on the way holds.
  const archive = await tarOf(
    await dockerArchive(image('localhost/own:latest', 'own', { filler: randomBytes(12 << 20) })),
  );
  const file = write(join(server.directory, 'own.tar'), archive);
  const imported = await server.balsactl('image', 'import', file);
  t.same(imported, {
    code: 0,
    stderr: '',
    stdout: [server, agent].map(({ name }) => `localhost/own:latest imported on ${name}\n`).join(''),
  });
  await Promise.all([ready('own'), ready('preloaded')]);
  const viaControlApi = [`--server=${server.namespace.address}`, `--node=${server.name}`];
  t.match(await server.balsactl('image', 'import', ...viaControlApi, file), { code: 0, stdout: /imported on/ });

  const cut = await server.balsactl(
    'image',
    'import',
    `--node=${agent.name}`,
    write(file, archive.subarray(0, 8 << 20)),
  );
  t.match(cut, { code: 1, stderr: /cannot read the image archive/ });
  const early = await server.balsactl('image', 'import', '--name=Own', file);
  t.match(early, { code: 1, stderr: /"Own" is not an image name/ });
  const removed = await server.balsactl('image', 'remove', 'localhost/own', '--yes');
  t.match(removed, { code: 1, stdout: `removed from ${server.name}`, stderr: /in use by the pod default\/own/ });
  const listed = JSON.parse((await server.balsactl('image', 'list', '-o', 'json')).stdout).filter(
    (one) => one.imported,
  );
  t.same(
    listed.map(({ name, node }) => [name, node]),
    [
      ['docker.io/library/preloaded:1', server.name],
      ['localhost/own:latest', agent.name],
    ],
  );
  write(file, await tarOf(await dockerArchive(image('localhost/own:latest', 'next'))));
  t.match(await server.balsactl('image', 'import', `--node=${agent.name}`, file), {
    code: 0,
    stderr: /replaces the image \w{12} as localhost\/own:latest/,
  });
  const asNode = [
    ...builtPrograms.balsactl,
    `--kubeconfig=${agent.dataDir}/node.kubeconfig`,
    `--server=${server.namespace.address}`,
  ];
  await t.rejects(
    agent.namespace.exec([...asNode, 'image', 'import', `--node=${server.name}`, file]),
    /cannot create resource "nodes\/proxy"/,
  );
  write(join(agent.directory, 'notes/notes.tar'), 'x'.repeat(2000));
  t.match(await event(agent.name, /notes.tar: cannot read/), { reason: 'ImageImportFailed' });
});

await t.test('exec ends with a command that leaves its input unread', async (t) => {
  const command = ['exec', '-i', 'own', '--', '/busybox', 'sh', '-c', '/busybox sleep 0.3; exit 3'];
  t.match(await server.tryKubectl(command, { input: 'x'.repeat(300_000) }), { code: 3 });
});

await t.test('DNS', async (t) => {
  t.match(await inPod('own', 'nslookup', '-type=a', 'nas.home.'), '192.0.2.3');
  t.match(await inPod('own', 'nslookup', '-type=a', `${server.name}.`), server.namespace.address);
  t.match(await inPod('preloaded', 'cat', '/etc/resolv.conf'), /search corp.example\nnameserver 192.0.2.53/);
  t.match(await event('coredns-custom', /"log" is ignored/), { type: 'Warning' });
});

const curl = (from, to, port: number) =>
  from.namespace.exec(['curl', '-sS', '-m', '2', '--noproxy', '*', `http://${to.namespace.address}:${port}/`]);
const answers = (from, to, port: number, text: string) =>
  eventually(`${to.name}:${port} answers ${text}`, async () => (await curl(from, to, port)) === text);
const hasAddresses = (name: string, ...wanted: string[]) =>
  eventually(`${name} has ${wanted}`, async () => {
    const { ingress = [] } = (await get('service', name)).status.loadBalancer;
    return ingress.map(({ ip }) => ip).join() === wanted.join();
  });

await t.test("LoadBalancer Services get the nodes' addresses", async (t) => {
  const local = { externalTrafficPolicy: 'Local', allocateLoadBalancerNodePorts: false };
  manifest('services.yaml', [
    balancer('web', 'own', 9090),
    balancer('local', 'own', 9091, local),
    balancer('api', 'own', 6443),
  ]);
  await hasAddresses('web', server.namespace.address, externalIp);
  await hasAddresses('local', externalIp);
  await answers(agent, server, 9090, 'own');
  // Behind NAT, the external address's packets arrive at the internal one.
  await answers(server, agent, 9090, 'own');
  await answers(server, agent, 9091, 'own');
  await t.rejects(curl(agent, server, 9091), /curl: \((7|28)\)/);
  await event('api', /6443\/TCP on the node .* is reserved/);
  manifest('second.yaml', [balancer('second', 'preloaded', 9090)]);
  await event('second', /used by the Service default\/web/);

  // It ends with the node's namespace.
  const program = "require('http').createServer((_, response) => response.end('host')).listen(9090)";
  spawn(...server.namespace.enter([process.execPath, '-e', program]), { stdio: 'ignore' }).unref();
  await answers(agent, server, 9090, 'host');
  await hasAddresses('web', externalIp);
  t.match(await event('web', /used by a program of the host/), { type: 'Warning' });
});

await t.test('node options, at the first start and at a later one', async (t) => {
  const first = await get('node', agent.name);
  t.match(first.metadata.labels, { site: 'shop', tier: 'edge' });
  t.same(first.spec.taints, [{ key: 'edge', value: 'yes', effect: 'NoSchedule' }]);
  await agent.stop();
  await agent.start(undefined, ['--node-label=site=depot', '--node-taint=late:NoSchedule']);
  t.equal((await get('node', agent.name)).metadata.labels.site, 'depot');
  t.match(await event(agent.name, /kubectl taint node .* late:NoSchedule$/), { reason: 'TaintsNotApplied' });
  t.equal(await curl(server, agent, 9090), 'own');
});
