// Runs a server and an agent of the last release, and archives their data directories and a snapshot.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { joinFlags } from '../../harness/cluster.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { cutPower } from '../../harness/reboot.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../stacks/release.ts';
import { contentsOf, populate } from '../../stacks/stored-data.ts';
import { archiveOf, expectedFile, site, snapshotFile, withSite } from './site.ts';

requireRoot();
const { balsad, balsactl } = programsOf(previousRelease);
await enterOwnHost(import.meta.url);

// Nodes and RocksDB store the host's ID and name.
writeFileSync('/etc/machine-id', `${'1'.repeat(32)}\n`);
const withHostName = ['unshare', '--uts', 'sh', '-c', 'hostname recorder && exec "$@"', 'sh'];

const leftOut = ['./spare-node', './*/.kube', './*/balsad.log', '*.sock', './*/data/containerd', './*/data/logs'];

await withSite({ balsad: [...withHostName, ...balsad], balsactl }, async ({ server, agent }) => {
  await server.start();
  await agent.start(90_000, await joinFlags(server));
  await populate(server, agent);

  // After a restart the store has tables. The later writes are only in its write-ahead log.
  await server.stop();
  await server.start();
  await server.kubectl(['scale', 'deployment/web', '--replicas=0']);
  await eventually('one pod is left', async () => (await server.kubectl(['get', 'pods', '-o=name'])) === 'pod/db\n');

  const { objects, history } = await contentsOf(server);
  await server.balsactlOutput('snapshot', 'save', snapshotFile);
  await agent.stop();
  for (const node of [agent, server]) await cutPower(node);
  writeFileSync(expectedFile, JSON.stringify({ recordedAt: Date.now(), objects, history }));
  const excludes = leftOut.map((pattern) => `--exclude=${pattern}`);
  execFileSync('tar', ['--numeric-owner', ...excludes, '-cJf', archiveOf(previousRelease.version), '-C', site, '.']);
});
