import { join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { demoPod } from '../../harness/manifests.ts';
import { mountShare, waitingThreads } from '../../harness/share.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

/** A node with 20 volumes on a share that stops answering. */
requireRoot();
t.setTimeout(480_000);

const node = createTestNode(t);
const nas = join(node.directory, 'nas');
const names = Array.from({ length: 20 }, (_, index) => `v${index}`);
const terms = { accessModes: ['ReadWriteMany'], storageClassName: '' };
const anyNode = {
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }] },
};

function volumeAndClaim(name: string, index: number): object[] {
  const path = join(nas, name);
  const source = index % 2 ? { hostPath: { path } } : { local: { path }, nodeAffinity: anyNode };
  const common = { apiVersion: 'v1', metadata: { name } };
  const size = { storage: '1Gi' };
  return [
    { ...common, kind: 'PersistentVolume', spec: { ...terms, ...source, capacity: size } },
    { ...common, kind: 'PersistentVolumeClaim', spec: { ...terms, volumeName: name, resources: { requests: size } } },
  ];
}

const claimed = (name: string) => ({ name, persistentVolumeClaim: { claimName: name } });

function podMounting(name: string, volumes: { name: string }[], subPath?: string): object {
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/mnt/${name}`, subPath }));
  return demoPod(name, { volumes, container: { volumeMounts } });
}

const ready = (...pods: string[]) => node.kubectl(['wait', '--for=condition=Ready', '--timeout=100s', 'pod', ...pods]);
const scrape = (path: string) =>
  node.kubectl(['get', '--raw', `/api/v1/nodes/${node.name}/proxy/${path}`, '--request-timeout=30s']);
const measuredClaims = async () =>
  (await scrape('metrics')).match(/^kubelet_volume_stats_capacity_bytes/gm)?.length ?? 0;
const warningsOf = (name: string) => () =>
  node.kubectl(['get', 'events', `--field-selector=type=Warning,involvedObject.name=${name}`]);
const hostDirectory = (path: string) => [{ name: 'host', hostPath: { path, type: 'DirectoryOrCreate' } }];

await t.test('a hung share holds up only its own pods', async (t) => {
  const share = await mountShare(nas);
  t.teardown(share.remove);
  await node.start();
  await node.apply(...names.flatMap(volumeAndClaim));
  await node.apply(podMounting('media', names.map(claimed)), podMounting('leaving', [claimed('v0')], 'sub'));
  await ready('media', 'leaving');
  await eventually('statistics', async () => (await measuredClaims()) === names.length);

  await share.freeze();
  await node.apply(podMounting('late', [{ name: 'host', hostPath: { path: join(nas, 'late') } }]));
  for (let round = 0; round < 4; round++) await Promise.all(['metrics', 'stats/summary'].map(scrape));
  t.equal(await measuredClaims(), 0, 'scrapes answer, without the hung volumes');
  await node.apply(podMounting('other', hostDirectory(join(node.directory, 'disk')), 'sub'));
  await ready('other');
  await t.resolves(node.kubectl(['logs', 'other']), 'another pod starts, and has logs');
  await t.resolves(node.kubectl(['delete', 'pod', 'leaving', 'other', '--timeout=90s']), 'pods end, on the share too');
  await eventuallyMatches(t, warningsOf('late'), /FailedMount.*nas\/late is not responding/);
  t.equal(waitingThreads([node.pid]), 0, 'no thread of balsad waits');
  const waiting = waitingThreads(node.ownProcesses());
  t.ok(waiting > 0 && waiting <= 2 * names.length, `${waiting} threads wait, however many scrapes there were`);

  t.equal(await node.stop(), 0, 'balsad stops in order');
  await node.start();
  await node.apply(podMounting('after', hostDirectory(join(node.directory, 'disk'))));
  await t.resolves(ready('after', 'media'), 'and starts pods after its restart');
  await eventuallyMatches(t, warningsOf('media'), /FailedMount.*is not responding/);

  await share.thaw();
  await t.resolves(ready('late'), 'the pod that waited starts when the share is back');
  await eventually('statistics again', async () => (await measuredClaims()) === names.length);
});
