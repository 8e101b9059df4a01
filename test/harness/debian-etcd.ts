import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../../daemon/lib/testing/eventually.ts';
import { stopProcess } from './commands.ts';
import { spawnMember } from './etcd-member.ts';
import { freePorts } from './free-ports.ts';
import { debianEtcdDirectory } from './test-etcd.ts';

// Whoever compares with etcd gets Debian 12's etcd and etcdctl (3.4) on every host, since versions differ from each other.
process.env['PATH'] = `${debianEtcdDirectory()}:${process.env['PATH']}`;

export { freePorts };

export interface DebianEtcd {
  /** `host:port` */
  readonly endpoint: string;
  stop(): Promise<void>;
}

/** Where one member is: `host:port` for clients, and for the others. */
interface Place {
  readonly name: string;
  readonly endpoint: string;
  readonly peer: string;
}

async function startMember(
  { name, endpoint, peer }: Place,
  all: readonly Place[],
  dataDir: string,
): Promise<DebianEtcd> {
  const etcd = spawnMember('etcd', [], { name, peer, dataDir, clientUrl: `http://${endpoint}`, cluster: all });
  const health = async () => (await (await fetch(`http://${endpoint}/health`)).json()) as { health: string };
  await until(async () => {
    if (etcd.exitCode !== null) throw new Error(`etcd ended with ${etcd.exitCode}`);
    // The request fails while it does not listen yet.
    return (await health().catch(() => undefined))?.health === 'true';
  }, 50);
  return {
    endpoint,
    async stop() {
      await stopProcess(etcd);
      rmSync(dataDir, { recursive: true });
    },
  };
}

/** Debian's etcd 3.4 by itself, ready: what Balsa's store is measured against. New, unless a directory with data is given. */
export async function startDebianEtcd(restored?: string): Promise<DebianEtcd> {
  const [client, peer] = await freePorts(2);
  const one = { name: 'one', endpoint: `127.0.0.1:${client}`, peer: `127.0.0.1:${peer}` };
  return startMember(one, [one], restored ?? newDirectory());
}

/** Several as one cluster. */
export function startDebianCluster(places: readonly Place[]): Promise<DebianEtcd[]> {
  return Promise.all(places.map((place) => startMember(place, places, newDirectory())));
}

const newDirectory = () => mkdtempSync(join(tmpdir(), 'balsa-etcd-'));
