import { type ServiceError, status } from '@grpc/grpc-js';
import type { ConvertResponse, VolumesClient } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { call } from '../client/call.ts';
import { confirm } from '../output/confirm.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import { follow } from './follow.ts';

export interface ConvertFlags extends OutputFlags {
  readonly namespace?: string;
  readonly size?: string;
  readonly force?: boolean;
  readonly yes?: boolean;
}

function printPlan({ conversions, pods }: ConvertResponse, named: string, flags: ConvertFlags): void {
  const lines = conversions.map(({ operation, leastSize }) => {
    const { namespace, claim } = operation!;
    const subject = `${namespace}/${claim}${claim === named ? '' : `, which is backed up with ${named},`}`;
    const orMore = claim === named && flags.size ? '' : ', or more if its files need it';
    return `${subject} becomes a file-backed volume of ${leastSize}${orMore}.`;
  });
  lines.push("The size is reserved on the node's disk, and enforced: writes beyond it fail until you grow the claim.");
  if (pods.length > 0) {
    const forGood = flags.force ? ' A pod without a controller does not come back.' : '';
    const subject = `${pods.length === 1 ? 'pod' : 'the pods'} ${pods.join(', ')}`;
    lines.push(
      `This stops ${subject} while the changed files are copied again: minutes, for a large database.${forGood}`,
    );
  }
  process.stderr.write(`${lines.join('\n')}\n`);
}

/** `balsactl volume convert`. */
export async function convert(client: VolumesClient, named: string, flags: ConvertFlags): Promise<void> {
  const { namespace = 'default', size = '', force = false } = flags;
  const request = (dryRun: boolean) =>
    call<ConvertResponse>((done) => client.convert({ namespace, claim: named, size, force, dryRun }, done));

  const plan = await request(true).catch((error: ServiceError) => {
    if (error.code !== status.UNIMPLEMENTED) throw error;
    throw new Error('the server asked is too old to convert volumes: upgrade every server');
  });
  if (plan.conversions.length === 0)
    return tell(flags, `${namespace}/${named} is file-backed already`, { namespace, claims: [] });
  printPlan(plan, named, flags);
  if (process.stdin.isTTY && !flags.yes) await confirm('Convert?');

  const claims: string[] = [];
  const lines: string[] = [];
  const failures: string[] = [];
  for (const { operation } of (await request(false)).conversions) {
    const { claim, error, message } = await follow(client, operation!);
    const state = error === '' ? 'is file-backed now' : `was not converted: ${error}`;
    const line = escapeControls(`${namespace}/${claim} ${state}${message && `; ${message}`}`);
    if (error === '') claims.push(claim);
    (error === '' ? lines : failures).push(line);
  }
  if (claims.length > 0) tell(flags, lines.join('\n'), { namespace, claims });
  if (failures.length > 0) throw new Error(failures.join('\n'));
}
