// A pass whose source is on this node. rsync reads it directly, so the files do not travel to the leader and back.
import { join } from 'node:path';
import { fileSystemUsage } from '../../../../host/file-system-usage.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { every } from '../../../../lib/periodic.ts';
import { blocksLinks } from '../../../backups/node/reading/private-mount.ts';
import { type ReadOnlyMount, withReadOnlyMount } from '../../../backups/node/reading/read-volume.ts';
import type { CopyPass, PassResult } from '../../rules/copy-pass.ts';
import type { JobContext } from '../job.ts';
import { closeStaging, openStaging, stagingOf } from '../staging.ts';
import { requireFence } from './copy-jobs.ts';
import { checkRsync, Interrupted, runCopyProgram, shell, succeeded } from './copy-program.ts';
import { listLive, listStopped } from './listing.ts';
import { commonOptions, confined, copyDifferences, type PassSource, run, type StagedCopy, scopes } from './receiver.ts';
import { wrapped } from './sender.ts';
import * as scripts from './staged-copy.ts';

const progressIntervalMs = 1000;

function localSource({ path, wrap }: ReadOnlyMount, copy: StagedCopy, { kind }: CopyPass): PassSource {
  const { lists, signal } = copy;
  return {
    async storeListing() {
      const list = shell(`exec 3>"$2/now/listed"\n${kind === 'Last' ? listStopped : listLive}`, path, lists);
      succeeded('cannot list the files', await runCopyProgram(wrapped(wrap, list), signal));
      await run(copy, `exec 3<"$2/now/listed"\n${scripts.storeListing}`);
    },
    async transfer(scope, tolerated) {
      // Checksums of the source are of no use while the copy is empty.
      const isEmpty = (await run(copy, 'find "$1" -mindepth 1 -printf x -quit')) === '';
      const selection = scopes[scope].filter((option) => !isEmpty || option !== '--checksum');
      const names = scope === 'some' ? [`--files-from=${join(lists, 'now/names')}`] : [];
      const options = [...commonOptions, '--whole-file', ...selection, ...names];

      const began = performance.now();
      const rsync = shell(confined, copy.path, ...options, `${path}/`, './');
      checkRsync(await runCopyProgram(wrapped(wrap, rsync), signal), tolerated);
      return performance.now() - began;
    },
  };
}

/** The job `copy-locally`, which fills the image of a conversion. The image's space is reserved already. */
export async function copyLocally(context: JobContext): Promise<PassResult> {
  const { kubelet, operation, signal, report } = context;
  const pass = context.input as CopyPass;
  if (pass.kind === 'Last') await requireFence(context);
  const copy = { path: await openStaging(context), lists: join(stagingOf(operation).directory, 'lists'), signal };

  const reports = every(progressIntervalMs, { logger: kubelet.logger }, async () => {
    if (pass.progress === undefined) return;
    const { totalBytes } = pass.progress;
    const { usedBytes } = await fileSystemUsage(copy.path, isolatedFiles(copy.path));
    report({ doneBytes: Math.min(usedBytes, totalBytes), totalBytes });
  });
  try {
    const { value } = await withReadOnlyMount(context, { steady: false }, async (mount) => {
      if (!(await blocksLinks(mount.wrap, mount.path, signal)))
        throw new Error('a conversion needs nosymfollow, and so Linux 5.10');
      return copyDifferences(copy, localSource(mount, copy, pass), pass);
    });
    if (pass.closes && !value.differs) await closeStaging(context);
    return value;
  } catch (error) {
    if (error instanceof Interrupted) return { interruption: error.message };
    throw error;
  } finally {
    void reports.stop();
  }
}
