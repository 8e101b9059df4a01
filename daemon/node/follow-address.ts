import { readMembership } from '../cluster/join/membership-file.ts';
import { watchNodeIp } from '../config/address-watch.ts';
import type { Config } from '../config/config.ts';
import { hostAddresses } from '../config/host-facts.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';

/** Connections from the old address are dead, and each component takes some seconds to give up on its own. */
const stopTimeoutMs = 90_000;

export interface FollowAddressOptions {
  readonly config: Config;
  /** Starts all components. `signal`: the address has changed, so a start that waits for other nodes should fail. */
  readonly start: (config: Config, signal: AbortSignal) => Promise<Stoppable>;
  /** The node could not be restarted; the process should end. */
  readonly onFatal: (error: unknown) => void;
  readonly logger: Logger;
}

/** A node that has joined keeps its address while the host has it, or has no other. */
function firstNodeIp({ dataDir, nodeIp }: Config): string {
  const last = readMembership(dataDir)?.nodeIp;
  if (last === undefined) return nodeIp;
  return nodeIp === '127.0.0.1' || hostAddresses().some(({ address }) => address === last) ? last : nodeIp;
}

/**
 * Starts the node. If its address was detected rather than given, restarts its components whenever the host gets another one:
 * a change while the node runs takes the same path as one across a reboot. Pods keep running.
 */
export async function startFollowingAddress({
  config,
  start,
  onFatal,
  logger,
}: FollowAddressOptions): Promise<Stoppable> {
  if (!config.nodeIpIsDetected) return start(config, new AbortController().signal);
  let nodeIp = firstNodeIp(config);
  /** Undefined while the node starts or stops. */
  let running: Stoppable | undefined;
  let stopping: Promise<void> = Promise.resolve();
  let unwatch = (): void => {};
  let stopped = false;

  const stopRunning = (): Promise<void> => {
    if (running !== undefined) stopping = Promise.resolve(running.stop());
    running = undefined;
    return stopping;
  };
  const restart = async (): Promise<void> => {
    const timer = setTimeout(
      () => onFatal(new Error('the shutdown for the change of address timed out')),
      stopTimeoutMs,
    );
    await stopRunning().finally(() => clearTimeout(timer));
    if (!stopped) await startAtCurrentAddress();
  };
  const startAtCurrentAddress = async (): Promise<void> => {
    const moved = new AbortController();
    unwatch = watchNodeIp(nodeIp, (next) => {
      logger.warn(
        { from: nodeIp, to: next },
        "this host's address has changed: restarting the node; pods keep running",
      );
      nodeIp = next;
      moved.abort();
      if (running !== undefined) restart().catch(onFatal);
    });
    try {
      running = await start({ ...config, nodeIp }, moved.signal);
    } catch (error) {
      if (!moved.signal.aborted) throw error;
      logger.info({ err: error }, 'the start at the old address was given up');
    }
    if (moved.signal.aborted) await restart();
  };

  await startAtCurrentAddress();
  return {
    stop() {
      stopped = true;
      unwatch();
      return stopRunning();
    },
  };
}
