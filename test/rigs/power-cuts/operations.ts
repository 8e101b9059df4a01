import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { previousRelease, programsOf } from '../../stacks/release.ts';
import type { Random } from '../simulation/random.ts';
import { currentPrograms, demoImage, importedImage, type PowerCutSite, pulledImage, timeoutMs } from './site.ts';

export interface Operation {
  /** No cut falls into this. */
  prepare?(site: PowerCutSite, random: Random): Promise<unknown>;
  /** Resolves when the user has the confirmation. */
  run(site: PowerCutSite): Promise<unknown>;
  /** What the user does after a cut that came before the confirmation. */
  resume?(site: PowerCutSite): Promise<unknown>;
  /** Throws unless all that was confirmed is there. */
  check(site: PowerCutSite): Promise<unknown>;
}

const repeatable = (run: Operation['run']) => ({ run, resume: run });
const snapshotFile = ({ server }: PowerCutSite): string => join(server.dataDir, 'saved.snapshot');

const importImage = (site: PowerCutSite) => site.balsactl('image', 'import', site.archive);

async function checkImportedImage(site: PowerCutSite): Promise<void> {
  // With this policy it runs only if the node also remembers the import.
  await site.runPod('imported', { image: importedImage, imagePullPolicy: 'Always' });
  assert.equal(await site.exec('imported', 'cat', '/name'), importedImage);
}

async function damageImportedImage(site: PowerCutSite): Promise<void> {
  await importImage(site);
  const snapshots = join(site.server.dataDir, 'containerd/root/io.containerd.snapshotter.v1.overlayfs/snapshots');
  const files = readdirSync(snapshots).map((id) => join(snapshots, id, 'fs/name'));
  truncateSync(files.find((file) => existsSync(file) && readFileSync(file, 'utf8') === importedImage)!);
  // A child that containerd has collected stays in its layer's record.
  const socket = join(containerdStateDir(site.server.dataDir, site.server.runDir), 'containerd.sock');
  const ctr = (...args: string[]): string =>
    execFileSync('ctr', ['--namespace=k8s.io', `--address=${socket}`, ...args], { encoding: 'utf8' });
  for (const layer of ctr('snapshots', 'list').match(/^sha256:\w+/gm)!) ctr('snapshots', 'view', `on-${layer}`, layer);
  ctr('leases', 'create', '--id=collect');
  ctr('leases', 'rm', '--sync', 'collect');
}

async function startDatabase(site: PowerCutSite): Promise<void> {
  const named = { apiVersion: 'v1', metadata: { name: 'db' } };
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
  await site.server.apply(
    { ...named, kind: 'Secret', stringData: { key: 'secret,' } },
    { ...named, kind: 'ConfigMap', data: { key: 'config,' } },
    { ...named, kind: 'PersistentVolumeClaim', spec: claim },
  );
  const volumes = [
    { name: 'secret', secret: { secretName: 'db' } },
    { name: 'config', configMap: { name: 'db' } },
    { name: 'data', persistentVolumeClaim: { claimName: 'db' } },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
  const ports = [{ containerPort: 8080, hostPort: 18080 }];
  await site.runPod('db', { image: demoImage, volumeMounts, ports }, { volumes });
  await site.exec('db', 'sh', '-c', 'printf row | dd of=/data/key conv=fsync');
}

async function checkDatabase(site: PowerCutSite): Promise<void> {
  const files = await site.exec('db', 'cat', '/secret/key', '/config/key', '/data/key', '/etc/hosts');
  assert.match(files, /^secret,config,row.*localhost/s);
}

async function startLastRelease(site: PowerCutSite): Promise<void> {
  site.programs.balsad = ['env', '-u', 'BALSA_NATIVE_DIR', ...programsOf(previousRelease).balsad];
  await site.server.start(timeoutMs);
  site.programs.balsad = currentPrograms.balsad;
  await startDatabase(site);
}

/** In the order of a node's life, which begins with either of the first two. */
export const operations: Readonly<Record<string, Operation>> = {
  'first-start': {
    run: ({ server }) => server.start(timeoutMs),
    check: (site) => site.runPod('new', { image: demoImage }),
  },
  upgrade: {
    prepare: startLastRelease,
    run: ({ server }) => server.stop().then(() => server.start(timeoutMs)),
    check: checkDatabase,
  },
  import: { ...repeatable(importImage), check: checkImportedImage },
  repair: {
    prepare: damageImportedImage,
    ...repeatable(importImage),
    check: checkImportedImage,
  },
  pull: {
    ...repeatable((site) => site.runPod('pulled', { image: pulledImage })),
    check: async (site) => assert.equal(await site.exec('pulled', 'cat', '/name'), pulledImage),
  },
  'pod-start': { ...repeatable(startDatabase), check: checkDatabase },
  snapshot: {
    run: (site) => site.balsactl('snapshot', 'save', snapshotFile(site)),
    resume: async (site) => existsSync(snapshotFile(site)) || site.balsactl('snapshot', 'save', snapshotFile(site)),
    check: (site) => site.balsactl('snapshot', 'status', snapshotFile(site)),
  },
  'key-rotation': {
    prepare: ({ server }) => server.kubectl(['create', 'secret', 'generic', 'rotated', '--from-literal=key=kept']),
    ...repeatable((site) => site.balsactl('secrets-encrypt', 'rotate')),
    check: async ({ server }) =>
      assert.equal(atob(await server.kubectl(['get', 'secret', 'rotated', '-o', 'jsonpath={.data.key}'])), 'kept'),
  },
  join: {
    async prepare({ server, joiner }, random) {
      const role = random.pick(['agent', 'server'] as const);
      const token = await server.createToken(role);
      joiner.configure(
        `--join=${server.namespace.address}`,
        `--token=${token}`,
        `--role=${role === 'server' ? 'server,agent' : role}`,
      );
    },
    run: ({ joiner }) => joiner.start(timeoutMs),
    check: (site) =>
      site.runPod('joined', { image: demoImage }, { nodeSelector: { 'kubernetes.io/hostname': site.joiner.name } }),
  },
  'ca-rotation': {
    ...repeatable((site) => site.balsactl('ca', 'rotate')),
    check: (site) => site.retry('the cluster is healthy', () => site.balsactl('status')),
  },
};
