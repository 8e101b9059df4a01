import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';

/** Names the failures that replicated volumes do not cover, if the cluster does not outlive the loss of a server. */
export function fewServersCaveat({ members, store }: StatusResponse): string | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner).length;
  if (voters === 0 || voters >= (store?.isExternal ? 2 : 3)) return undefined;

  const servers = voters === 1 ? 'one server' : 'two servers';
  return `with ${servers}, no volume fails over while a server is down, and a volume with a copy on that server stops writing`;
}
