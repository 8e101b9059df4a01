// `balsactl volume use-copy` and `volume discard-copy`, for the copies of a replicated volume.

import { confirm } from '../../daemon/lib/confirm.ts';
import { CopyRequest } from '../../proto/generated/balsa/control/v1/volumes.ts';
import type { VolumesClient } from '../client/services.ts';
import { warnOfLosses } from '../losses/report.ts';
import { type OutputFlags, tell } from '../output/output.ts';

export interface CopyFlags extends OutputFlags {
  readonly namespace?: string;
  readonly node: string;
  readonly copy?: string;
  readonly unlisted?: boolean;
  readonly yes?: boolean;
}

const wordings = {
  useCopy: {
    question: 'Use this copy?',
    result: (node: string) => `goes on with its copy on ${node}, and gets a new second copy`,
  },
  discardCopy: {
    question: 'Discard this copy?',
    result: (node: string) => `no longer keeps its former copy on ${node}`,
  },
};

export async function decideOnCopy(
  client: VolumesClient,
  method: keyof typeof wordings,
  claim: string,
  flags: CopyFlags,
): Promise<void> {
  const { namespace = 'default', node, unlisted = false } = flags;
  const { question, result } = wordings[method];
  const request = (fields: Partial<CopyRequest>) =>
    client[method](CopyRequest.create({ namespace, claim, node, unlisted, ...fields }));

  const { copyId, losses } = await request({ copyId: flags.copy ?? '', dryRun: true });
  warnOfLosses(losses);
  if (!flags.yes) await confirm(question);

  const decided = await request({ copyId, acceptedLosses: losses });
  tell(flags, `${namespace}/${claim} ${result(node)}: see balsactl volume list`, {
    namespace,
    claim,
    node,
    copy: decided.copyId,
  });
}
