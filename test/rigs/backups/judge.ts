// Backs up two busy databases on a real node, and restores each backup by the printed commands while the Deployment
// stays scaled up. The databases of the next pod judge their files.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNodesOf, type Programs } from '../../harness/test-node.ts';
import { type FileSystemType, localPathClass, mountFileSystem } from '../../harness/volumes.ts';
import { bankObjects, countTransfers, transfersAtStart, untilStarted } from './banks.ts';
import { restoreAsPrinted } from './printed-commands.ts';

type Scope = { teardown(handler: () => unknown): void };

export interface Verdict {
  /** Of both claims. */
  readonly consistency: string;
  /** A backup with a warning is not restored, because it may damage the databases. */
  readonly warning?: string;
  /** The number of transfers, or what is wrong. */
  readonly postgres?: number | string;
  readonly sqlite?: number | string;
}

/** Returns a function that makes and judges one backup. */
export async function startBanks(scope: Scope, fileSystem: FileSystemType, programs: Programs) {
  const path = mountFileSystem(scope, fileSystem, 2000);
  const [node] = createTestNodesOf(scope, programs, 1);
  const config = join(node.directory, 'backup.yaml');
  const repository = join(node.directory, 'repository');
  createRepository(repository, 'secret');
  writeFileSync(config, JSON.stringify({ repository, password: 'secret', schedule: '1000d', keep: 'all' }));
  await node.start(undefined, ['--disable=ingress', `--backup-config=${config}`]);
  await node.apply(localPathClass('disk', { path }), ...bankObjects('bank', 'disk'));
  await untilStarted(node, 'bank');
  let count = 0;

  return async (): Promise<Verdict> => {
    const before = await countTransfers(node, 'bank');
    const made = await node.balsactl('volume', 'backup', 'bank', 'bank-wal', '-o', 'json');
    if (made.code !== 0 && made.stderr.includes('(Live)')) return { consistency: 'Live', warning: made.stderr };
    if (made.code !== 0) throw new Error(made.stderr);
    const backups = made.stdout
      .trim()
      .split(/\n(?=\{)/)
      .map((line) => JSON.parse(line));
    const after = await countTransfers(node, 'bank');
    const consistency = [...new Set(backups.map((backup) => backup.consistency))].join('+');

    const user = {
      readsFirst: count % 2 === 1,
      balsactl: (args: readonly string[]) => node.balsactl(...args),
      betweenCommands: () => untilStarted(node, 'bank'),
    };
    const named = backups[Math.floor(count++ / 2) % 2];
    const { code, stderr } = await restoreAsPrinted(user, named.claim, named.id);
    if (code !== 0) throw new Error(`a printed command has failed: ${stderr}`);

    const check = async (database: 'postgres' | 'sqlite'): Promise<number | string> => {
      const found = await transfersAtStart(node, 'bank', database);
      if (typeof found === 'string' || (found >= before[database] && found <= after[database])) return found;
      return `it has ${found} transfers, and had ${before[database]} to ${after[database]} during the backup`;
    };
    return { consistency, postgres: await check('postgres'), sqlite: await check('sqlite') };
  };
}
