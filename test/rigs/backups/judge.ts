// Backs up two busy databases on a real node, restores each backup, and lets the databases judge their files.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNodesOf, type Programs } from '../../harness/test-node.ts';
import { type FileSystemType, inVolume, localPathClass, mountFileSystem, volumeOf } from '../../harness/volumes.ts';
import { bankObjects, checkPostgres, checkSqlite } from './banks.ts';

type Scope = { teardown(handler: () => unknown): void };

export interface Verdict {
  /** Of both claims. */
  readonly consistency: string;
  readonly warning: string | undefined;
  /** The number of transfers, or what is wrong. */
  readonly postgres: number | string;
  readonly sqlite: number | string;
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
  await inVolume(node, 'bank', 'test -e ready');
  let count = 0;

  return async (): Promise<Verdict> => {
    const lines = await node.balsactlOutput('volume', 'backup', 'bank', 'bank-wal', '-o', 'json');
    const backups = lines
      .trim()
      .split(/\n(?=\{)/)
      .map((line) => JSON.parse(line));
    const copies = backups.map(({ claim }) => `${claim}-${count}`);
    count++;
    const restore = async ({ claim, id }, index: number): Promise<string> => {
      await node.balsactlOutput('volume', 'restore', claim, `--backup=${id}`, `--into=${copies[index]}`);
      return (await volumeOf(node, copies[index])).path;
    };
    const [data, wal] = await Promise.all(backups.map(restore));
    const [postgres, sqlite] = await Promise.all(
      [checkPostgres(data, wal), checkSqlite(data)].map((check) => check.catch(errorMessage)),
    );
    await node.kubectl(['delete', 'pvc', ...copies, '--wait=false']);
    const consistency = [...new Set(backups.map((backup) => backup.consistency))].join('+');
    const warnings = backups.map(({ message }) => message).filter((message) => message.includes('database'));
    return { consistency, warning: warnings.join('\n') || undefined, postgres, sqlite };
  };
}
