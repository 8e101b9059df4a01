// The fault for each alert of the monitoring guide. They can overlap on one cluster.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { renameSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { reportedVolume } from '../../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { eventually, type Teardown, type TestNode } from '../../harness/test-node.ts';
import { volumeOf } from '../../harness/volumes.ts';
import { type Cluster, joinNode, maxStoredBytes, writeKeys } from './cluster.ts';
import type { Labels } from './prometheus.ts';

interface Fault {
  /** The alerts that must be pending or firing first. `all`: every other alert must have fired. */
  readonly after?: readonly string[] | 'all';
  /** Returns the labels of the alerts that must fire. They tell this fault from the side effects of the others. */
  cause(cluster: Cluster, t: Teardown): Promise<Labels[]>;
  /** Matches the IDs in its notification. */
  problem(cluster: Cluster): RegExp;
  /** How many messages it may give. Default: 1. */
  readonly stages?: number;
  /** Ends the fault, together with the teardown of `cause`. */
  mend?(cluster: Cluster): Promise<unknown>;
}

const targetOf = (server: TestNode): Labels => ({ instance: `${server.namespace.address}:6443` });

/** Freezes the file system for two thirds of the time, until the teardown. */
export function stallDisk(t: Teardown, mountPoint: string): void {
  // The loop ends with its input, so the disk thaws even if this process is killed.
  const script =
    'trap "" INT TERM; while read -t 0.2; (($? > 128)); do fsfreeze -f $0; sleep 0.4; fsfreeze -u $0; done';
  const loop = spawn('bash', ['-c', script, mountPoint], { stdio: ['pipe', 'ignore', 'inherit'] });
  const ended = once(loop, 'exit');
  t.teardown(async () => {
    loop.stdin.end();
    await ended;
  });
}

export const faults: Readonly<Record<string, Fault>> = {
  BalsaComponentFailing: {
    // Another program has a port of the DNS responder.
    async cause({ first, spare }, t) {
      const hold = 'require("net").createServer().listen(10235, console.log)';
      const holder = spawn(...spare.namespace.enter([process.execPath, '-e', hold]));
      t.teardown(async () => void holder.kill());
      await once(holder.stdout, 'data');
      await joinNode(spare, first, 'agent');
      return [{ instance: spare.name, component: 'dns' }];
    },
    problem: ({ spare }) => new RegExp(`^component/${spare.name}/dns$`),
  },
  BalsaNodeProblem: {
    async cause({ agent }) {
      await agent.kill();
      return [{ node: agent.name, problem: 'NotReady' }];
    },
    problem: ({ agent }) => new RegExp(`^node/${agent.name}$`),
    mend: ({ agent }) => agent.start(180_000),
  },
  BalsaNoQuorum: {
    after: 'all',
    async cause({ first, second, third }) {
      await Promise.all([second.kill(), third.kill()]);
      return [first, second, third].map(targetOf);
    },
    problem: () => /^quorum$/,
    mend: ({ second, third }) => Promise.all([second.start(180_000), third.start(180_000)]),
  },
  BalsaSlowDisk: {
    after: ['BalsaStoreNearlyFull'],
    async cause({ third }, t) {
      stallDisk(t, third.dataDir);
      return [targetOf(third)];
    },
    problem: ({ third }) => new RegExp(`^warning/${third.name}/disks$`),
  },
  BalsaServerOverloaded: {
    async cause({ second }) {
      process.kill(second.pid, 'SIGUSR2');
      return [targetOf(second)];
    },
    problem: ({ second }) => new RegExp(`^warning/${second.name}/api/fairness$`),
    mend: async ({ second }) => process.kill(second.pid, 'SIGUSR2'),
  },
  BalsaStoreNearlyFull: {
    async cause({ first }) {
      const storedBytes = Number(
        /^balsa_stored_bytes (\d+)/m.exec(await first.kubectl(['get', '--raw', '/metrics']))![1],
      );
      const data = { text: 'x'.repeat(14_000) };
      const filler = JSON.stringify({
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { generateName: 'filler-', labels: { filler: '' } },
        data,
      });
      const count = Math.ceil((0.83 * maxStoredBytes - storedBytes) / (filler.length + 1024));
      await first.kubectl(['create', '-f', '-'], { input: filler.repeat(count) });
      return [targetOf(first)];
    },
    problem: () => /^warning\/api\/storage-limit$/,
    mend: ({ first }) =>
      first.kubectl(['delete', '--raw', '/api/v1/namespaces/default/configmaps?labelSelector=filler']),
  },
  BalsaUnreadableObjects: {
    // A rotation of the key leaves one server out.
    async cause({ first, second, third }) {
      for (const server of [first, second]) writeKeys(server, 'new', 'old');
      const isUnreadable = async () => {
        const name = `secret-${Date.now()}`;
        await first.kubectl(['create', 'secret', 'generic', name]);
        return (await third.tryKubectl(['get', 'secret', name])).stderr.includes('"new"');
      };
      await eventually('a Secret has the new key', isUnreadable, 180_000, 15_000);
      return [targetOf(third)];
    },
    problem: ({ third }) => new RegExp(`^readyz/${third.name}/|^component/settings/`),
    // First the servers' files differ, and later a Secret is written with the new key.
    stages: 2,
    mend: async ({ third }) => writeKeys(third, 'new', 'old'),
  },
  BalsaPodTrafficLost: {
    // A firewall drops what comes from the first node's pods.
    async cause({ first, spare }) {
      const range = await first.kubectl(['get', 'node', first.name, '-o', 'jsonpath={.spec.podCIDR}']);
      const input = `table ip firewall { chain pods { type filter hook prerouting priority raw; ip saddr ${range} drop; }; }\n`;
      await spare.namespace.exec(['nft', input]);
      return [{ instance: first.name, peer: spare.name }];
    },
    problem: () => /^node\/.*\/PodNetwork/,
    mend: ({ spare }) => spare.namespace.exec(['nft', 'delete table ip firewall']),
  },
  BalsaCertificateNotRenewed: {
    async cause({ pebble }) {
      await pebble.dns('set-servfail', { host: 'shop.example' });
      return [{ namespace: 'default', secret: 'shop' }];
    },
    problem: () => /^component\/acme$/,
    async mend({ first, pebble }) {
      await pebble.dns('clear-servfail', { host: 'shop.example' });
      await first.kubectl(['annotate', 'ingress/shop', 'balsa.io/acme-retry=1']);
    },
  },
  BalsaVolumeNotProtected: {
    // The volume comes from another cluster's manifests, and its copies' nodes are not here.
    async cause({ first }) {
      await first.apply(reportedVolume({ gone: 'Current', away: 'Current' }));
      return [{ namespace: 'default', persistentvolumeclaim: 'data' }];
    },
    problem: () => /^volume\/pvc-1$/,
    async mend({ first }) {
      await first.kubectl(['delete', 'pv/pvc-1', '--wait=false']);
      await first.tryKubectl(['patch', 'pv/pvc-1', '--type=merge', '-p', '{"metadata":{"finalizers":null}}']);
    },
  },
  BalsaVolumeBackupFailed: {
    // The volume's node is down.
    async cause({ agent }) {
      await agent.kill();
      return [{ namespace: 'default', persistentvolumeclaim: 'files' }];
    },
    problem: ({ agent }) => new RegExp(`^node/${agent.name}$`),
  },
  BalsaVolumeBackupInconsistent: {
    // The disk has no space for a second copy.
    async cause({ first }) {
      const { path } = await volumeOf(first, 'db');
      const { bavail, bsize } = statfsSync(path);
      execFileSync('fallocate', ['-l', String(Math.round(bavail * bsize * 0.6)), join(path, 'large')]);
      return [{ namespace: 'default', persistentvolumeclaim: 'db' }];
    },
    problem: () => /^warning\/volume-backups\/inconsistent$/,
    mend: async ({ first }) => rmSync(join((await volumeOf(first, 'db')).path, 'large')),
  },
  BalsaBackupTaskFailed: {
    after: ['BalsaVolumeBackupFailed', 'BalsaVolumeBackupInconsistent'],
    async cause({ repository }) {
      renameSync(repository, `${repository}.away`);
      return [{ task: 'open' }];
    },
    problem: () => /^component\/volume-backups\//,
    mend: async ({ repository }) => renameSync(`${repository}.away`, repository),
  },
};
