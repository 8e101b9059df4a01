// What runs on the five nodes: three volumes, a static pod, an image that only one node has, and perhaps kube-vip.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../../scripts/prerequisites.mjs';
import { log } from '../../program.ts';
import { timeoutMs } from '../source/cluster.ts';
import { dataDir, manifestsDir } from '../source/layout.ts';
import { applyObjects } from '../source/object-set.ts';
import { download, Ledger, ledgerCommand } from './ledger.ts';
import { apiAddress } from './nodes.ts';
import { type Host, type Site, standIn } from './site.ts';

const demoImage = 'balsa.local/demo:v1';
const ledgerPorts = { 'server-1': 30001, 'server-3': 30002, 'agent-1': 30003 };
const localImagePort = 30004;
const staticPodPort = 8088;

const hostNamed = ({ hosts }: Site, name: string): Host => hosts.find((host) => host.name === name);
/** Requests enter at a node that has none of the pods. */
const urlOf = (site: Site, nodePort: number): string => `http://${hostNamed(site, 'server-2').address}:${nodePort}`;

export const ledgersOf = (site: Site): Ledger[] =>
  Object.entries(ledgerPorts).map(([node, port]) => new Ledger(node, urlOf(site, port)));

/** Gives the hosts' containerd an image of busybox and /program. No registry has it. */
async function importImage({ shared }: Site, hosts: readonly Host[], name: string, program: Buffer): Promise<void> {
  const files = [
    { name: 'bin/busybox', mode: 0o755, content: readFileSync(staticBusybox()) },
    ...['sh', 'httpd', 'ip', 'sleep'].map((applet) => ({
      name: `bin/${applet}`,
      type: 'symlink',
      linkname: 'busybox',
    })),
    { name: 'program', mode: 0o755, content: program },
  ];
  const { archive } = await imageArchive([{ name, files, config: { Entrypoint: ['/program'], Env: ['PATH=/bin'] } }]);
  writeFileSync(join(shared, 'image.tar'), archive);
  for (const host of hosts) await host.sh('k3s ctr images import /mnt/image.tar');
}

const workload = (kind: string, metadata: { name: string }, spec: object) => ({
  apiVersion: 'apps/v1',
  kind,
  metadata,
  spec: {
    selector: { matchLabels: { app: metadata.name } },
    template: { metadata: { labels: { app: metadata.name } }, spec: { terminationGracePeriodSeconds: 1, ...spec } },
  },
});

const served = (name: string, node: string, nodePort: number, pod: object): object[] => [
  workload('Deployment', { name }, { ...pod, nodeSelector: { 'kubernetes.io/hostname': node } }),
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name },
    spec: { type: 'NodePort', selector: { app: name }, ports: [{ port: 8080, nodePort }] },
  },
];

function ledgerObjects([node, port]: [string, number]): object[] {
  const name = `ledger-${port}`;
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Mi' } } };
  return [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec },
    ...served(name, node, port, {
      containers: [{ name, image: demoImage, command: ledgerCommand, volumeMounts: [{ name, mountPath: '/data' }] }],
      volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
    }),
  ];
}

/** As a DaemonSet in the manifests directory. The program is the PATH's, or else a stand-in. */
async function deployKubeVip(site: Site): Promise<void> {
  const name = 'kube-vip';
  const program = [...process.env['PATH'].split(delimiter), standIn].map((each) => join(each, name)).find(existsSync);
  log(`${program} holds the API's address`);
  const image = 'docker.io/library/kube-vip:local';
  await importImage(
    site,
    site.hosts.filter(({ role }) => role === 'server'),
    image,
    readFileSync(program),
  );
  const settings = {
    address: apiAddress,
    port: 6443,
    vip_interface: 'eth0',
    vip_subnet: 32,
    vip_arp: true,
    vip_leaderelection: true,
    cp_enable: true,
    cp_namespace: 'kube-system',
  };
  const env = [
    ...Object.entries(settings).map(([key, value]) => ({ name: key, value: `${value}` })),
    { name: 'vip_nodename', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
  ];
  const metadata = { name, namespace: 'kube-system' };
  const items = [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRoleBinding',
      metadata: { name },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
    },
    workload('DaemonSet', metadata, {
      hostNetwork: true,
      serviceAccountName: name,
      nodeSelector: { 'node-role.kubernetes.io/control-plane': 'true' },
      tolerations: [{ operator: 'Exists' }],
      containers: [
        { name, image, args: ['manager'], env, securityContext: { capabilities: { add: ['NET_ADMIN', 'NET_RAW'] } } },
      ],
    }),
  ];
  writeFileSync(
    join(site.hosts[0].root, manifestsDir, 'kube-vip.json'),
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  );
}

export async function deployApplication(site: Site, client: ApiClient): Promise<void> {
  if (!site.hasHaproxy) await deployKubeVip(site);
  const program = Buffer.from('#!/bin/sh\necho built here >/index.html\nexec httpd -f -p 8080 -h /\n');
  await importImage(site, [hostNamed(site, 'agent-2')], 'docker.io/library/built-here:1', program);
  await applyObjects(client, 'kubectl-create', [
    ...Object.entries(ledgerPorts).flatMap(ledgerObjects),
    ...served('built-here', 'edge', localImagePort, { containers: [{ name: 'web', image: 'built-here:1' }] }),
  ]);
  const containers = [{ name: 'web', image: demoImage, ports: [{ containerPort: 8080, hostPort: staticPodPort }] }];
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'static' }, spec: { containers } };
  writeFileSync(join(hostNamed(site, 'agent-1').root, dataDir, 'agent/pod-manifests/static.json'), JSON.stringify(pod));
}

/** The static pod and the pod of the local image answer. */
export async function assertServes(site: Site): Promise<void> {
  for (const [url, wanted] of [
    [urlOf(site, localImagePort), /built here/],
    [`http://${hostNamed(site, 'agent-1').address}:${staticPodPort}`, /from static-agent-1/],
  ])
    await eventually(`${url} answers`, async () => assert.match(await download(url), wanted) ?? true, timeoutMs);
}
