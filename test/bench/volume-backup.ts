// Backs up a PostgreSQL under pgbench: on a claim of the default class, and after the command that the backup's warning
// prints. Then it restores the last backup, and checks the database.
//
// `--databases <directory>` keeps the generated databases there, for the next run.

import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { freezeOfPods } from '../../daemon/volumes/backups/node/reading/freezer.ts';
import { postgresUser } from '../harness/postgres/manifests.ts';
import { createTestNode, eventually, type TestNode } from '../harness/test-node.ts';
import { claim, inVolume, volumeOf } from '../harness/volumes.ts';
import { cgroups } from '../integration/storage/view-rig.ts';
import { withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import {
  checkDatabase,
  countTransactions,
  createDatabase,
  hourMs,
  postgresDeployment,
  underLoad,
} from './common/pgbench.ts';
import { sized } from './common/size.ts';

const options = new Options(['mebibytes', 'backups', 'databases']);

const balsactl = (node: TestNode, ...args: string[]): Promise<string> =>
  node.namespace.exec([...node.programs.balsactl, `--kubeconfig=${node.kubeconfig}`, ...args], { timeout: hourMs });

/** Starts PostgreSQL on the claim, and returns the directory of its socket. */
async function serve(node: TestNode, name: string): Promise<string> {
  const sockets = join(node.directory, name);
  mkdirSync(sockets);
  chmodSync(sockets, 0o777);
  await node.apply(...postgresDeployment(name, sockets));
  return sockets;
}

function fillVolume(path: string, mebibytes: number): void {
  const [draft, kept] = [join(path, 'draft'), options.text('databases')];
  const generated = kept === undefined ? draft : join(kept, String(mebibytes));
  if (!existsSync(generated)) createDatabase(generated, mebibytes);
  if (generated !== draft) execFileSync('cp', ['-a', generated, draft]);
  execFileSync('chown', ['-R', `${postgresUser}:${postgresUser}`, draft]);
  execFileSync('sync', ['-f', draft]);
  renameSync(draft, join(path, 'pgdata'));
}

/** Runs a backup, and watches for how long the pod's cgroup is frozen. */
async function backUp(node: TestNode): Promise<{ text: string; frozenSeconds: number }> {
  const uid = await node.kubectl(['get', 'pods', '-o', 'jsonpath={.items[0].metadata.uid}']);
  const [file] = freezeOfPods([uid], cgroups).paths;
  let [frozenMs, polledAt] = [0, performance.now()];
  const timer = setInterval(() => {
    if (!/^(THAWED|0)/.test(readFileSync(file, 'utf8'))) frozenMs += performance.now() - polledAt;
    polledAt = performance.now();
  }, 20);
  const text = await balsactl(node, 'volume', 'backup', 'db').finally(() => clearInterval(timer));
  return { text, frozenSeconds: frozenMs / 1000 };
}

const fileSystem = execFileSync('findmnt', ['-no', 'FSTYPE', '-T', tmpdir()], { encoding: 'utf8' }).trim();
printNote(`On ${fileSystem}. Goal: an Instant backup with a freeze under 2 s, at once or after the printed command.`);
printHeader(['MiB', 'step', 'result', 's', 'frozen s', 'longest stall s', 'transactions a second', 'load average']);

for (const mebibytes of options.counts('mebibytes', sized([1024, 10_240], [15])))
  await withCleanUp(async (scope) => {
    const node = createTestNode(scope, '--eviction-hard=nodefs.available<1Gi');
    const [repository, config] = ['repository', 'backup.yaml'].map((each) => join(node.directory, each));
    writeFileSync(config, JSON.stringify({ repository, password: 'benchmark', keep: 'all' }));
    await node.start(300_000, [`--backup-config=${config}`]);

    // The files exceed the request, as they may in the default class. The schedule leaves the claim to the benchmark.
    await node.apply(claim('db', { size: '1Gi', annotations: { 'balsa.io/backup': 'false' } }));
    const sockets = await serve(node, 'db');
    await inVolume(node, 'db', 'true');
    fillVolume((await volumeOf(node, 'db')).path, mebibytes);

    async function measure(step: string, work: () => Promise<{ text: string; frozenSeconds?: number }>) {
      const { value, stallSeconds, rate } = await underLoad(sockets, async () => {
        const began = performance.now();
        return { ...(await work()), seconds: (performance.now() - began) / 1000 };
      });
      const { text, seconds, frozenSeconds = 0 } = value;
      console.error(text.trim());
      const result = /(?<=\()\w+(?=\))|\d+Gi/.exec(text)?.[0] ?? '';
      printRow([
        `${mebibytes}`,
        step,
        result,
        ...[seconds, frozenSeconds, stallSeconds, rate, loadavg()[0]].map(figure),
      ]);
      return text;
    }

    const warning = await measure('first backup', () => backUp(node));
    const [, advice] = /: balsactl ([^;\n]+)/.exec(warning) ?? [];
    if (advice !== undefined) await measure(advice, async () => ({ text: await balsactl(node, ...advice.split(' ')) }));

    let committed = 0;
    for (let count = 0; count < options.count('backups', sized(3, 1)); count++) {
      committed = await countTransactions(sockets);
      await measure('next backup', () => backUp(node));
    }

    await node.kubectl(['delete', 'deployment/db', 'pvc/db', '--wait=false']);
    await eventually(
      'the volume is deleted',
      async () => (await node.kubectl(['get', 'pv', '-o', 'name'])) === '',
      hourMs,
      2000,
    );
    await balsactl(node, 'volume', 'restore', 'db', '--into=restored');
    const restored = await serve(node, 'restored');
    const found = await countTransactions(restored);
    if (found < committed) throw new Error(`the backup has ${found} of ${committed} earlier transactions`);
    await checkDatabase(restored);
    printRow([`${mebibytes}`, 'restore and check', `${found} transactions`, '', '', '', '', '']);
  });
