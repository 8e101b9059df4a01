// The programs come in images. A hostPath volume in their place would change how Balsa treats the pods.
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { unpackPackages } from '../../../../scripts/lib/debian.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { scratchDirectory } from '../../../bench/common/testbed.ts';
import { fetched } from '../../../harness/fetched-programs.ts';
import type { TestNode } from '../../../harness/test-node.ts';
import { writePostgresImage } from '../../hosts/postgres.ts';
import { systemWith } from '../../mistakes/images.ts';

/** Has SQLite and Mosquitto. */
export const debianImage = 'example.test/debian:13';

const debianFiles = (): string =>
  unpackPackages({ suite: 'trixie', packages: ['mosquitto', 'mosquitto-clients', 'sqlite3'], withDependencies: true });

/** Call it while the host's network is in reach. */
export function fetchPrograms(): void {
  debianFiles();
  fetched.postgresql();
}

/** Puts the archives where the nodes import them from at their start. */
export async function writeImages(scope: Scope, nodes: readonly TestNode[]): Promise<void> {
  const directory = scratchDirectory(scope);
  await writePostgresImage(directory);
  const files = systemWith(debianFiles(), ['usr/bin/sqlite3', 'usr/sbin/mosquitto', 'usr/bin/mosquitto_pub']);
  const { archive } = await imageArchive([{ name: debianImage, files, config: { Env: ['PATH=/usr/bin:/bin'] } }]);
  writeFileSync(join(directory, 'debian.tar'), archive);

  const filter = (path: string) => !path.endsWith('pgdata.tar');
  for (const { dataDir } of nodes) cpSync(directory, join(dataDir, 'images'), { recursive: true, filter });
}
