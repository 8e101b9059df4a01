import type { VolumeOperation } from '../../proto/generated/balsa/control/v1/volumes.ts';
import type { VolumesClient } from '../client/services.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { follow } from './follow.ts';

export interface MoveFlags extends OutputFlags {
  readonly namespace?: string;
  readonly to: string;
  readonly force?: boolean;
}

/** `balsactl volume move`. */
export async function move(client: VolumesClient, names: readonly string[], flags: MoveFlags): Promise<void> {
  const { namespace = 'default', to: node, force = false } = flags;
  const request = { claims: names.map((claim) => ({ namespace, claim })), node, force, dryRun: false };
  const { operations } = await client.move(request);
  for (const { claim } of operations)
    if (!names.includes(claim)) process.stderr.write(`${namespace}/${claim} moves too: a pod uses both\n`);
  const results: VolumeOperation[] = [];
  for (const operation of operations) results.push(await follow(client, operation));
  const moved = results.filter(({ error }) => error === '');
  const lines = moved.map(({ id, claim, message }) =>
    id === ''
      ? `${namespace}/${claim}: ${message}`
      : `${namespace}/${claim} moved to ${node}${message && `; ${message}`}`,
  );
  const failures = results
    .filter(({ error }) => error !== '')
    .map(({ claim, error, message }) => `${namespace}/${claim} was not moved: ${error}${message && `; ${message}`}`);
  if (moved.length > 0) tell(flags, lines.join('\n'), { namespace, claims: moved.map(({ claim }) => claim), node });
  if (failures.length > 0) throw new Error(failures.join('\n'));
}
