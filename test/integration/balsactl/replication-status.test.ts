// What balsactl and the metrics show of a replicated volume. The nodes are simulated, so the test writes their reports.
import t from 'tap';
import { examineReplication } from '../../../ctl/doctor/replication-check.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { deviceWith, reportedVolume } from '../../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { startCluster } from '../../../dist/testing.js';
import { runCommand } from '../../harness/commands.ts';
import { builtPrograms } from '../../harness/test-node.ts';

t.setTimeout(300_000);
const cluster = await startCluster({ nodes: 2 });
t.teardown(() => cluster.stop());

const kubeconfig = `--kubeconfig=${cluster.kubeconfigPath}`;
const [program, ...programArguments] = builtPrograms.balsactl;
const balsactl = (...args: string[]) => runCommand(program, [...programArguments, kubeconfig, ...args]);
const metrics = async () => (await runCommand('kubectl', [kubeconfig, 'get', '--raw', '/metrics'])).stdout;

async function writeVolume(volume: object): Promise<void> {
  const asServer = ['--as=system:balsa-test', '--as-group=system:masters'];
  const apply = ['apply', '--server-side', '--validate=false', '-f', '-'];
  const { code, stderr } = await runCommand('kubectl', [kubeconfig, ...asServer, ...apply], {
    input: JSON.stringify(volume),
  });
  if (code !== 0) throw new Error(stderr);
}

await t.test('a volume that catches up is not called protected, and is no fault', async (t) => {
  const report = { ...deviceWith({ connection: 'Syncing' }), syncedPercent: 40 };
  await writeVolume(reportedVolume({ 'node-1': 'Current', 'node-2': 'Syncing' }, { 'node-1': report }));

  t.match(await balsactl('volume', 'list'), {
    stdout: /OPERATION +REPLICATION +COPIES\n.* Syncing +node-1:Current,node-2:Syncing\(40%\)\n/,
    stderr: 'standby copy on node-2: catching up, 40%',
  });
  t.match(await balsactl('status'), { code: 0, stdout: /0 of 1 protected.*with one server, no volume fails over/s });
  await eventually('the metrics have the progress', async () =>
    /balsa_volume_resync_ratio{.*node="node-2"} 0.4/.test(await metrics()),
  );
  t.match(await metrics(), /balsa_volume_protected{namespace="default",persistentvolumeclaim="data".*} 0/);
});

await t.test('a volume with two connected copies is healthy', async (t) => {
  await writeVolume(reportedVolume({ 'node-1': 'Current', 'node-2': 'Current' }));
  const { code, stdout } = await balsactl('status', '-o', 'json');
  t.match([code, JSON.parse(stdout).replicatedVolumes], [0, [{ claim: 'default/data', state: 'Protected' }]]);
  await eventually('the metric follows', async () => /balsa_volume_protected{.*} 1/.test(await metrics()));
});

await t.test('doctor says what a class with replicas lacks', async (t) => {
  await cluster.apply([
    {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'replicated' },
      provisioner: 'balsa.io/local-path',
      volumeBindingMode: 'WaitForFirstConsumer',
      parameters: { replicas: '2' },
    },
  ]);
  const found = await examineReplication({ kubeconfig: cluster.kubeconfigPath }, '');
  t.match(found.slice(1), [
    { verdict: 'warning', found: 'StorageClass replicated would wait', advice: 'a replicated volume needs' },
    { verdict: 'warning', found: 'with one server' },
  ]);
  t.match(await examineReplication({}, t.testdir({ 'admin.kubeconfig': '{' })), [
    { verdict: 'ok', found: 'was not checked' },
  ]);
});
