import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Command } from 'commander';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { readTextFile } from '../../daemon/apimachinery/text-file.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import { readSingleMap } from '../../daemon/apimachinery/yaml-reader.ts';
import { withServer } from '../client/connection.ts';
import { type ConfirmFlags, confirmLosses } from '../losses/report.ts';
import { updateLosses } from '../losses/update.ts';
import { mergePatchBetween } from '../objects/merge-patch.ts';
import { get, parseReference, patch, typedName } from '../objects/objects.ts';
import { jsonOption, type OutputFlags, tell, toJson } from '../output/output.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

/**
 * Lets the user's editor change `text`, then calls `submit` with the file. When that throws, the file stays, so that the
 * user's work is not lost.
 */
async function edit(text: string, submit: (file: string) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'balsactl-edit-'));
  const file = join(directory, 'object.yaml');
  writeFileSync(file, text, { mode: 0o600 });
  const editor = process.env['KUBE_EDITOR'] ?? process.env['EDITOR'] ?? 'vi';
  // An editor may be a command line, as in `code --wait`.
  const { status, error } = spawnSync('sh', ['-c', `${editor} "$0"`, file], { stdio: 'inherit' });
  if (error !== undefined || status !== 0) {
    rmSync(directory, { recursive: true });
    throw new Error(`the editor ${editor} failed: name another in EDITOR; nothing was changed`);
  }
  try {
    await submit(file);
  } catch (refusal) {
    process.stderr.write(`Your edit is kept in ${file}\n`);
    throw refusal;
  }
  rmSync(directory, { recursive: true });
}

/** `balsactl edit <resource>/<name>`. */
export function addEdit(program: Command): void {
  program
    .command('edit <resource> [name]')
    .description('change an object in your editor ($KUBE_EDITOR, $EDITOR, vi)')
    .addOption(new NamespaceOption())
    .option('-y, --yes', 'do not ask before a volume is erased for good')
    .addOption(jsonOption())
    .action((resource: string, name: string | undefined, flags: OutputFlags & NamespaceFlags & ConfirmFlags) =>
      withServer(program, async (client) => {
        const reference = parseReference(resource, name, flags.namespace);
        const before = await get<KubernetesObject>(client, reference);
        const { managedFields: _, ...metadata } = before.metadata ?? {};
        const shown = { ...before, metadata };
        await edit(writeYaml(shown), async (file) => {
          const after = readSingleMap(readTextFile(file), file, 'kubernetes');
          const change = after === undefined ? undefined : mergePatchBetween({ ...shown }, after);
          if (change === undefined) {
            process.stderr.write('Edit cancelled, no changes made.\n');
            if (flags.output === 'json')
              process.stdout.write(toJson({ object: typedName(before), outcome: 'unchanged' }, 0));
            return;
          }
          await confirmLosses(await updateLosses(client, before, after ?? {}), flags);
          // Refused if somebody else has changed it meanwhile.
          const resourceVersion = metadata.resourceVersion;
          const changed = { ...change, metadata: { ...(change['metadata'] as object | undefined), resourceVersion } };
          const { object } = await patch(client, reference, changed);
          tell(flags, `${object} edited${metadata.namespace ? impliedPlace(flags) : ''}`, {
            object,
            outcome: 'edited',
          });
        });
      }),
    );
}
