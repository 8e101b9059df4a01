// The kubelet's code for volumes with an enforced size on a real disk, with a fake API and no pods.
import { execFileSync } from 'node:child_process';
import { closeSync, fsyncSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { PersistentVolume, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../daemon/client/testing/fake-client.ts';
import { createLogger } from '../../daemon/lib/logger.ts';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { LocalPathGuard } from '../../daemon/volumes/directories/node/guard.ts';
import { enforceSizeAnnotation, growRequestAnnotation } from '../../daemon/volumes/directories/rules/size.ts';
import { localPathObject, makeRequestAnnotation } from '../../daemon/volumes/directories/rules/volume.ts';

export const MiB = 2 ** 20;

export const sh = (script: string, ...args: string[]): string =>
  execFileSync('sh', ['-ec', script, 'sh', ...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim();

/** Writes to a file until the file system refuses, syncs it, and returns the bytes written. Throws any error but "full". */
export function fill(file: string): number {
  const [descriptor, chunk] = [openSync(file, 'w'), Buffer.alloc(MiB / 4, 1)];
  let bytes = 0;
  try {
    for (;;) bytes += writeSync(descriptor, chunk);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    fsyncSync(descriptor);
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

export interface SizedVolume {
  readonly path: string;
  read(): Promise<PersistentVolume>;
  /** As for a pod's start. */
  admit(): Promise<unknown>;
  annotate(annotations: Record<string, string | null>): Promise<unknown>;
  /** Orders the growth, runs the node's periodic check, and returns the volume. */
  grow(size: string): Promise<PersistentVolume>;
}

export interface SizedVolumes {
  readonly dataDir: string;
  readonly client: FakeClient;
  readonly guard: LocalPathGuard;
  provision(name: string, size: string): SizedVolume;
}

export function sizedVolumes(t: { teardown(handler: () => void): void }, disk: string): SizedVolumes {
  const dataDir = temporaryDirectory(t);
  const client = new FakeClient();
  const guard = new LocalPathGuard({ client, nodeName: 'n', dataDir, logger: createLogger('test', 'silent') });
  function provision(name: string, storage: string): SizedVolume {
    const path = join(disk, `${name}_default_a`);
    const { metadata, spec } = localPathObject({ volume: name, node: 'n', path }, { capacity: { storage } });
    const annotations = { ...metadata.annotations, [makeRequestAnnotation]: '1', [enforceSizeAnnotation]: 'true' };
    client.seed(persistentvolumes, { metadata: { ...metadata, annotations }, spec, status: { phase: 'Bound' } });
    const read = () => client.get(persistentvolumes, { name });
    const annotate: SizedVolume['annotate'] = (changed) =>
      client.patch(persistentvolumes, { name }, { metadata: { annotations: changed } }, { type: 'merge' });
    return {
      path,
      read,
      annotate,
      admit: async () => guard.admit(await read(), { metadata: {}, spec: {} } as Pod),
      async grow(size) {
        await annotate({ [growRequestAnnotation]: size });
        await guard.checkAll();
        return read();
      },
    };
  }
  return { dataDir, client, guard, provision };
}
