import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { helmcharts } from '../../../../daemon/apimachinery/balsa/helm-chart.ts';
import { isNodeReady } from '../../../../daemon/apimachinery/conditions.ts';
import { nodes } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { log } from '../../program.ts';
import { Random } from '../../simulation/random.ts';
import { editDefaults, listDefaults } from '../edits/edit.ts';
import { judge, recordSource } from '../edits/judge.ts';
import { timeoutMs } from '../source/cluster.ts';
import { adminKubeconfig, kubeletDir, manifestsDir } from '../source/layout.ts';
import { assertServes, deployApplication, ledgersOf } from './application.ts';
import { balsaKubeconfig, Guide } from './guide.ts';
import { apiAddress } from './nodes.ts';
import { connect, type Site } from './site.ts';

/** Waits until all nodes are Ready. Returns the name, address and role of each. */
const readyNodes = (client: ApiClient) =>
  eventually(
    'the nodes are Ready',
    async () => {
      const { items } = await client.list(nodes);
      return (
        items.every(isNodeReady) &&
        items.map(({ metadata: { name, labels }, status }) => ({
          name,
          address: status.addresses.find(({ type }) => type === 'InternalIP').address,
          isServer: 'node-role.kubernetes.io/control-plane' in labels,
        }))
      );
    },
    timeoutMs,
  );

/** Waits for the old cluster, and installs Balsa's archive beside it. */
async function begin(scope: Scope, site: Site) {
  const old = connect(scope, site.hosts[0], adminKubeconfig);
  const oldNodes = await readyNodes(old);
  const hostsByNode = (await old.list(nodes)).items.map(({ metadata }) => [
    metadata.name,
    site.hosts.find(({ address }) => address === metadata.annotations['k3s.io/internal-ip']),
  ]);
  const guide = new Guide(site, new Map(hostsByNode));
  await guide.install();
  return { old, oldNodes, guide };
}

/** Moves nodes that the user has described. They must become one cluster. */
export async function moveNodes(scope: Scope, site: Site): Promise<void> {
  const { oldNodes, guide } = await begin(scope, site);
  await guide.move();
  assert.deepEqual(await readyNodes(connect(scope, site.hosts[0], balsaKubeconfig)), oldNodes);
  assert.deepEqual(guide.failed, []);
}

async function assertOldFilesUnchanged({ hosts }: Site): Promise<void> {
  for (const host of hosts) {
    const paths = ['/var/lib/rancher', '/etc/rancher', kubeletDir].filter((path) => existsSync(join(host.root, path)));
    const changed = await host.sh(`find ${paths.join(' ')} -cnewer /run/stand-in-killed`);
    assert.equal(changed, '', `k3s's files have changed on ${host.name}:\n${changed}`);
  }
}

/** Moves the five nodes with an application and edited defaults, goes back, and then forth to the end. */
export async function moveApplication(scope: Scope, site: Site, seed: number, editCount: number): Promise<void> {
  const [first] = site.hosts;
  const { old, oldNodes, guide } = await begin(scope, site);
  const traefik = { namespace: 'kube-system', name: 'traefik' };
  await eventually('Traefik is installed', async () => (await old.get(helmcharts, traefik)).status, timeoutMs);
  const defaults = await listDefaults(old);
  await deployApplication(site, old);
  const ledgers = ledgersOf(site);
  const writing = new AbortController();
  scope.teardown(() => writing.abort());
  const writers = ledgers.map((ledger) => ledger.write(writing.signal));
  const assertRuns = async (kubeconfig: string): Promise<void> => {
    assert.deepEqual(await readyNodes(connect(scope, first, kubeconfig, apiAddress)), oldNodes);
    await assertServes(site);
    for (const ledger of ledgers) {
      if (!writing.signal.aborted) await ledger.untilWritten();
      await ledger.assertHasRows(kubeconfig === adminKubeconfig ? ledger.downtime.rowsBefore : undefined);
    }
  };
  await assertRuns(adminKubeconfig);
  const editor = { client: old, manifestsDir: join(first.root, manifestsDir), random: new Random(seed) };
  const expected = await recordSource(old, await editDefaults(editor, defaults, editCount));
  log('the application runs in the source');

  await guide.move();
  await assertRuns(balsaKubeconfig);
  writing.abort();
  await Promise.all(writers);
  const downtimes = ledgers.map(({ node, downtime }) => `${downtime.seconds.toFixed(0)} s on ${node}`);
  log(`downtime: ${downtimes.join(', ')}, at a load of ${loadavg()[1].toFixed(1)}`);
  const client = connect(scope, first, balsaKubeconfig, apiAddress);
  const { summary, lines, silent } = await judge(client, expected, guide.said);
  writeFileSync(join(site.out, 'edits.txt'), `${lines.join('\n')}\n`);
  log([summary, ...silent].join('\n'));
  await assertOldFilesUnchanged(site);

  await guide.goBack();
  await assertRuns(adminKubeconfig);
  log('the old cluster has run again');

  await guide.goForth();
  await guide.finish();
  await assertRuns(balsaKubeconfig);
  await eventually('balsactl status finds nothing wrong', () => first.sh('balsactl status'), timeoutMs, 5000);
  assert.equal(
    (await client.get(nodes, { name: 'agent-1' })).status.capacity.pods,
    '77',
    "a flag of k3s's unit is lost",
  );
  await first.sh('kubectl version --client');
  log('the application has outlived the old cluster');
  assert.deepEqual([...guide.failed, ...silent], []);
}
