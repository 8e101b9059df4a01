import { readFileSync } from 'node:fs';
import { eventually } from '../../harness/test-node.ts';
import type { Cluster } from './cluster.ts';
import { type Host, timeoutMs } from './host.ts';

function runsPods({ node }: Host): boolean {
  return node.ownProcesses().some((pid) => readFileSync(`/proc/${pid}/comm`, 'utf8').startsWith('pause'));
}

async function joinAgain(cluster: Cluster, host: Host, line: string): Promise<void> {
  if (!host.mayBeLockedOut && !host.isRemoved) throw new Error(`${host.name} gives up for no reason: ${line}`);
  if (/(removed from|left) its cluster/.test(line)) {
    await eventually(`the removed ${host.name} exits`, () => host.daemon === 'ended', timeoutMs);
    await eventually(`the removed ${host.name} has stopped its pods`, () => !runsPods(host), 10_000, 1000);
  }
  if (line.includes('balsactl node remove')) await cluster.remove(host);
  const { isRemoved } = host;
  await host.clean();
  if (!isRemoved) await cluster.join(host);
}

async function nameAServer(cluster: Cluster, host: Host): Promise<void> {
  await host.kill();
  host.start([`--join=${cluster.serverOtherThan(host).address}`]);
}

interface Advice {
  readonly line: RegExp;
  /** The condition that the line states, as far as an administrator can check it. */
  readonly applies?: (cluster: Cluster, host: Host) => boolean;
  readonly follow: (cluster: Cluster, host: Host, line: string) => Promise<void>;
}

/** What nodes print, and what an administrator does who takes it literally. */
const table: readonly Advice[] = [
  { line: /balsad --clean --keep-volumes.* join/, follow: joinAgain },
  {
    line: /start balsad with --join <new address/,
    applies: (cluster, host) =>
      (host.mayBeLockedOut || host.isRemoved) &&
      !host.flags.includes(`--join=${cluster.serverOtherThan(host).address}`),
    follow: nameAServer,
  },
  {
    // An image from before a removal or a reset says to join again, while the cluster lists the server that it has overwritten.
    line: /^balsad: cannot join .*if (it|that server) is gone for good, `balsactl \w+ remove/,
    applies: (_, host) => host.isOverwritten,
    async follow(cluster, host, line) {
      await cluster.serverOtherThan(host).balsactl(.../`balsactl (.*)`/.exec(line)[1].split(' '));
      await host.kill();
      host.start();
    },
  },
  {
    line: /^balsad: cannot join .*a server is down/,
    follow: async (_, host) => {
      await host.kill();
      host.start();
    },
  },
];

/** Returns whether the host had any. Throws if it has ended without. */
export async function followAdvice(cluster: Cluster, host: Host): Promise<boolean> {
  for (const { line, applies, follow } of table) {
    const said = host.said(line);
    if (said === undefined || applies?.(cluster, host) === false) continue;
    cluster.log(`  ${host.name} says: ${said.replace(/^\{.*"msg":/, '')}`);
    await follow(cluster, host, said);
    return true;
  }
  if (host.daemon === 'ended') throw new Error(`${host.name} has ended without advice:\n${host.node.tail(12)}`);
  return false;
}
