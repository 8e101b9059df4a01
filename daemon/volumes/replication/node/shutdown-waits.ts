// What a shutdown of the host waits for, so that this node's replicated volumes go on at their other copies.
//
// A shutdown cannot be refused, and may be a whole site's on a battery. So each wait has a limit, and begins only if
// the other copy's node is in service and a server answers.

import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { pollUntil, retry } from '../../../lib/retry.ts';
import { reportsShutdown } from '../../../node-loss/rules/node-loss.ts';
import { whyVolumeNeedsNode } from '../rules/departure.ts';
import { isNodeUp } from '../rules/placement.ts';
import { peerOf, replicationOf } from '../rules/record.ts';
import { fromServer, type NodeContext } from './node-context.ts';

/** A pod with a longer grace period gets what systemd gives a service. */
export const podStopTimeoutMs = 90_000;
const catchUpTimeoutMs = 120_000;
/** For the leader's request, which may follow an election, and for the switch once the pods have stopped. */
const switchTimeoutMs = 15_000;
/** Enough for an election. */
const readRetry = { intervalMs: 500, timeoutMs: 4000 };
const pollMs = { catchUp: 500, switch: 200 };

export type ShutdownContext = Pick<NodeContext, 'client' | 'nodeName' | 'nodeNamed' | 'logger'>;

/** Is told what the shutdown waits for. */
export type OnWaiting = (status: string) => void;

interface LeavingVolume {
  readonly volume: PersistentVolume;
  readonly isStandbyCurrent: boolean;
  readonly own: Node;
  readonly standby: Node;
}

/** Returns those of the volumes whose primary is here, and whose other copy is on a node that takes pods. */
async function leavingVolumes(context: ShutdownContext, names: readonly string[]): Promise<LeavingVolume[]> {
  const { client, nodeName, nodeNamed, logger } = context;
  const read = async (name: string): Promise<LeavingVolume[]> => {
    const volume = await retry(() => fromServer(client.get(persistentvolumes, { name })), readRetry);
    const record = replicationOf(volume);
    const peer = record?.primary === nodeName ? peerOf(record, nodeName) : undefined;
    if (peer === undefined) return [];

    const [own, standby] = await Promise.all([nodeNamed(nodeName), nodeNamed(peer.node)]);
    if (!isNodeUp(standby) || standby.spec?.unschedulable) return [];
    return [{ volume, isStandbyCurrent: peer.state === 'Current', own, standby }];
  };
  const readOrSkip = (name: string): Promise<LeavingVolume[]> =>
    read(name).catch((err: unknown) => {
      logger.warn({ err, volume: name }, 'cannot tell whether a replicated volume can switch; the shutdown goes on');
      return [];
    });
  return (await Promise.all(names.map(readOrSkip))).flat();
}

/** Waits while the other copy of one of the volumes is catching up. The node is still Ready, and its pods serve. */
export async function waitForOtherCopies(
  context: ShutdownContext,
  names: readonly string[],
  onWaiting: OnWaiting,
): Promise<void> {
  const { nodeName, logger } = context;
  const findObstacle = async (): Promise<string | undefined> =>
    (await leavingVolumes(context, names))
      .map(({ volume, own, standby }) =>
        whyVolumeNeedsNode(volume, nodeName, (name) => (name === nodeName ? own : standby)),
      )
      .find(Boolean);

  let told: string | undefined;
  const tell = (obstacle: string | undefined): void => {
    if (obstacle === told) return;
    told = obstacle;
    const wayOut = 'to go on at once, cordon the node of the other copy';
    const status = `the shutdown waits for up to ${catchUpTimeoutMs / 1000} s: ${obstacle}; ${wayOut}`;
    logger.warn(status);
    onWaiting(status);
  };
  const left = await pollUntil(findObstacle, {
    intervalMs: pollMs.catchUp,
    timeoutMs: catchUpTimeoutMs,
    isDone: (obstacle) => obstacle === undefined,
    onPending: tell,
  });
  if (left !== undefined) logger.warn(`the shutdown goes on, although ${left}`);
}

/**
 * Waits until the volumes have switched to their other copies. The leader requests that once the node reports its
 * shutdown, and deletes the pods. The time that those take to stop does not count.
 */
export async function waitForSwitches(
  context: ShutdownContext,
  names: readonly string[],
  isPodStopping: () => boolean,
  now: () => number = () => performance.now(),
): Promise<void> {
  const willSwitch = ({ volume, isStandbyCurrent, own }: LeavingVolume): boolean =>
    isStandbyCurrent && (reportsShutdown(own) || replicationOf(volume)?.request?.type === 'Switch');

  let deadline = now() + switchTimeoutMs;
  const isOver = async (): Promise<boolean> => {
    if (isPodStopping()) deadline = now() + switchTimeoutMs;
    return now() > deadline || !(await leavingVolumes(context, names)).some(willSwitch);
  };
  await pollUntil(isOver, { intervalMs: pollMs.switch, timeoutMs: podStopTimeoutMs + switchTimeoutMs });
}
