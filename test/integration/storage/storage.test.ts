import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { write } from '../../harness/files.ts';
import { demoPod, service, statefulSet } from '../../harness/manifests.ts';
import { builtPrograms, createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { claim } from '../../harness/volumes.ts';

/** Volumes that are made for claims: written, kept from pod to pod, and taken away with the claim. */
requireRoot();
t.setTimeout(480_000);

const node = createTestNode(t);

const dataMount = { name: 'data', mountPath: '/data' };

await t.test('a StatefulSet whose pods have volumes of their own', async (t) => {
  t.setTimeout(360_000);
  await node.start();
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim('data').spec }];
  await node.apply(
    service('db', { clusterIP: 'None' }),
    statefulSet(
      'db',
      { container: { volumeMounts: [dataMount] } },
      { serviceName: 'db', replicas: 2, volumeClaimTemplates },
    ),
  );
  await node.kubectl(['rollout', 'status', 'statefulset/db', '--timeout=90s']);
  const columns = 'jsonpath={.items[*].status.phase} {.items[*].spec.storageClassName}';
  t.equal(await node.kubectl(['get', 'pvc', '-o', columns]), 'Bound Bound local-path local-path');
  const directory = await node.kubectl(['get', 'pv', '-o', 'jsonpath={.items[0].spec.local.path}']);
  t.ok(existsSync(directory), 'the volume is a directory of the node');
  t.match(directory, /\/pvc-[0-9a-f-]+_default_data-db-[01]$/);

  await node.kubectl(['delete', 'statefulset', 'db', '--wait=true']);
  await eventually('the pods are gone', async () => (await node.kubectl(['get', 'pods', '-o', 'name'])) === '');
  t.ok(existsSync(directory), 'data outlives the pods');
  await node.kubectl(['delete', 'pvc', '--all', '--timeout=60s']);
  await eventually('the volumes are gone', async () => (await node.kubectl(['get', 'pv', '-o', 'name'])) === '');
  await eventually('the directories are gone', async () => !existsSync(directory), 90_000);
  const records = join(node.dataDir, 'kubelet/local-path-volumes');
  await eventually('nothing is remembered of them', () => readdirSync(records).length === 0);
});

/** Runs a pod that writes /data/file; returns its volume and that volume's directory. */
async function written(
  name: string,
  volumeMounts: object[] = [dataMount],
): Promise<{ volume: string; directory: string }> {
  const volumes = [
    { name: 'data', persistentVolumeClaim: { claimName: name } },
    { name: 'scratch', emptyDir: {} },
  ];
  await node.apply(claim(name), demoPod(name, { container: { name: 'c', volumeMounts }, volumes }));
  await node.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=90s']);
  await node.kubectl(['exec', name, '--', 'sh', '-c', 'echo precious > /data/file']);
  const volume = await node.kubectl(['get', 'pvc', name, '-o', 'jsonpath={.spec.volumeName}']);
  return { volume, directory: await node.kubectl(['get', 'pv', volume, '-o', 'jsonpath={.spec.local.path}']) };
}

await t.test('a retained volume outlives its object, until balsactl removes it', async (t) => {
  const { volume, directory } = await written('retained');
  t.match(await node.balsactl('volume', 'remove', volume), {
    code: 1,
    stderr: /belongs to the claim default.retained/,
  });
  const annotations = { 'balsa.io/orphaned-volumes': JSON.stringify([directory]) };
  const other = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'other', annotations } };
  await node.kubectl(['create', '-f', '-'], { input: JSON.stringify(other) });
  t.match((await node.balsactl('volume', 'list')).stdout, /Split +default.retained +other/);
  t.match(await node.balsactl('volume', 'remove', volume, '--node=other'), {
    code: 1,
    stderr: /has another directory/,
  });
  await node.kubectl(['delete', 'node', 'other']);
  await node.kubectl(['patch', 'pv', volume, '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}']);
  await node.kubectl(['delete', 'pod/retained', 'pvc/retained', `pv/${volume}`]);
  await eventually('it is listed', async () => (await node.balsactl('volume', 'list')).stdout.includes('Orphaned'));
  t.equal(readFileSync(join(directory, 'file'), 'utf8'), 'precious\n');
  await eventuallyMatches(t, () => readFileSync(node.log, 'utf8'), /has no PersistentVolume and is kept/);
  t.equal((await node.balsactl('volume', 'remove', 'pvc-other')).code, 3);
  t.match(await node.balsactl('volume', 'remove', volume), { code: 0, stdout: /removed/ });
  t.notOk(existsSync(directory));
});

await t.test('a pod is removed without the data that is mounted in its directory', async (t) => {
  const { directory } = await written('mounts', [
    { name: 'data', mountPath: '/data', subPath: 'a/b' },
    { name: 'scratch', mountPath: '/scratch' },
  ]);
  const uid = await node.kubectl(['get', 'pod', 'mounts', '-o', 'jsonpath={.metadata.uid}']);
  const pod = join(node.dataDir, 'kubelet/pods', uid);
  t.same(readdirSync(join(pod, 'volume-subpaths/data/c/0')), ['file'], 'the subPath is a bind mount');
  // As a container does it that has the emptyDir with Bidirectional propagation.
  const inScratch = join(pod, 'volumes/kubernetes.io~empty-dir/scratch/share');
  mkdirSync(inScratch);
  execFileSync('mount', ['--bind', directory, inScratch]);
  await node.kubectl(['delete', 'pod', 'mounts', '--timeout=60s']);
  t.notOk(existsSync(pod));
  t.equal(readFileSync(join(directory, 'a/b/file'), 'utf8'), 'precious\n');
});

await t.test('--clean names volumes and files, asks on a terminal, and keeps them when told to', async (t) => {
  const identities = join(node.dataDir, 'local-path/.balsa-identities');
  const [name = '', ...others] = readdirSync(identities);
  t.same(others, [], 'the identities of deleted volumes are gone');
  const file = join(node.dataDir, 'local-path', name, 'file');
  writeFileSync(file, 'precious');
  await node.stop();
  const own = [
    'containerd/certs.d/mirror.test/hosts.toml',
    'kubelet/seccomp/audit.json',
    'manifests/site.yaml',
    'pki/oidc.crt',
    'plugins/policy.ts',
    'snapshots/mine',
  ];
  for (const path of own) write(join(node.dataDir, path), 'mine');
  const onTerminal = (answer: string) => {
    const command = [...builtPrograms.balsad, '--clean', `--data-dir=${node.dataDir}`, `--run-dir=${node.runDir}`];
    const [program, args] = node.namespace.enter(['script', '-qec', command.join(' '), '/dev/null']);
    return spawnSync(program, args, { input: `${answer}\n`, encoding: 'utf8' });
  };
  t.match(onTerminal('n'), {
    status: 3,
    stdout: /deletes these files.*manifests.*claim default.mounts.*Go on.*nothing was changed/s,
  });
  await t.rejects(node.balsad('--clean'), /claim default.mounts.*add --yes/s, 'without a terminal');
  t.ok(existsSync(node.kubeconfig));
  await t.rejects(node.balsad('--keep-volumes'), /need --clean/);
  for (const round of ['first', 'second']) {
    await node.balsad('--clean', '--keep-volumes');
    const left = readdirSync(node.dataDir, { recursive: true, encoding: 'utf8' }).filter(
      (path) => !/^local-path|Z\.snapshot$/.test(path) && statSync(join(node.dataDir, path)).isFile(),
    );
    t.same(left.sort(), [...own, 'format.json'].sort(), `after the ${round} run`);
  }
  t.equal(readFileSync(file, 'utf8'), 'precious');
  t.same(readdirSync(identities), [name]);
  rmSync(dirname(file), { recursive: true });
  t.match(onTerminal('n'), { status: 3, stdout: /certs.d.*seccomp.*Go on.*nothing was changed/s }, 'no volume');
  mkdirSync(dirname(file), { recursive: true });
  const confirmed = onTerminal('y');
  t.equal(confirmed.status, 0);
  t.notMatch(confirmed.stdout, 'identities');
  t.notOk(existsSync(node.dataDir));
});
