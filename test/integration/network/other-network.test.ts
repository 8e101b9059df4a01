// What a network such as Calico meets on a node with `--disable network`.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { createTestNode, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const node = createTestNode(t);
const directories = ['conf', 'bin'].map((kind) => `--external-cni-${kind}-dir=${join(node.directory, `cni-${kind}`)}`);
const ip = (...args: string[]): Promise<string> => node.namespace.exec(['ip', ...args]);
const linksWithDnsAddress = async (): Promise<string> =>
  (await ip('-o', 'address', 'show', 'to', '10.96.0.10')).replace(/^\d+: (\S+).*\n?/gm, '$1;');
const doctor = async (): Promise<string> =>
  (await node.balsactl('doctor', '--run-dir', node.runDir, '--data-dir', node.dataDir)).stdout;

await t.test("the DNS address moves to a link that Calico does not take for the node's", async (t) => {
  await node.start();
  await eventuallyMatches(t, linksWithDnsAddress, /^balsa-services;$/);
  await node.stop();

  node.configure('--disable=network', ...directories);
  await node.start();
  await eventuallyMatches(t, linksWithDnsAddress, /^dummy[^;]*;$/);
});

await t.test('a node that waits for its network takes image commands, because that network needs images', async (t) => {
  await eventuallyMatches(t, () => node.kubectl(['get', 'nodes']), /NotReady/);
  t.match(await node.balsactl('image', 'list'), { code: 0, stderr: /^$/ });
});

await t.test("doctor accepts the network's routes, and names a policy that was written for CoreDNS", async (t) => {
  await ip('route', 'add', '10.244.7.0/26', 'dev', 'eth0');
  await node.kubectl(['create', 'namespace', 'shop']);
  await node.apply(`
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: out, namespace: shop}
spec:
  podSelector: {}
  egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}]`);

  const stdout = await doctor();
  t.match(stdout, /^OK +pod addresses/m);
  t.match(stdout, /^OK +address ranges/m);
  t.match(stdout, /^warning +NetworkPolicies .* shop\/out\n.* ipBlock 10\.96\.0\.10\/32/m);
});

await t.test('doctor names a pod that the network gave an address outside the pod range', async (t) => {
  const plugin = '#!/bin/sh\n[ "$CNI_COMMAND" != DEL ] && exec "$CNI_PATH/ptp"\n';
  writeFileSync(join(node.directory, 'cni-bin/needs-api'), plugin, { mode: 0o755 });
  const ipam = { type: 'host-local', subnet: '192.168.8.0/24', dataDir: join(node.directory, 'ipam') };
  const network = { cniVersion: '1.0.0', name: 'other', plugins: [{ type: 'needs-api', ipam }] };
  writeFileSync(join(node.directory, 'cni-conf/10-other.conflist'), JSON.stringify(network));
  await node.kubectl(['run', 'web', '--image=balsa.local/demo:v1']);
  await eventuallyMatches(t, () => node.kubectl(['get', 'pod', 'web']), /Running/);

  t.match(await doctor(), /^warning +pod addresses .* default\/web \(192\.168\.8\.\d+\)\n.* range 10\.244\.0\.0\/16/m);
});

await t.test("--clean finishes although the network's plugin fails without the API, as Calico's does", async (t) => {
  await node.stop();
  await node.balsad('--clean', '--yes', ...directories);
  t.notOk(existsSync(node.dataDir));
  t.notMatch(await ip('-brief', 'link'), /balsa/);
});
