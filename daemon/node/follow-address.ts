import { fallbackNodeIp } from '../apimachinery/node-addresses.ts';
import { watchNodeIp, watchNodeIpv6 } from '../config/address-watch.ts';
import type { Config } from '../config/config.ts';
import { type HostAddress, hostAddresses } from '../config/host-facts.ts';
import { readMembership } from '../data-directory/membership-file.ts';
import type { Logger } from '../lib/logger.ts';
import { canUseFallbackAddress } from '../network/fallback-address.ts';

/** Connections from the old address are dead, and each component takes some seconds to give up on its own. */
const stopTimeoutMs = 90_000;

export interface StartedNode {
  /** `isExit`: the process ends afterwards, so a component that hangs may be left behind. */
  stop(options?: { readonly isExit: boolean }): Promise<void> | void;
  /** Whether the node works without other hosts, and so takes the fallback address when it loses its own. */
  mayFallBack(): Promise<boolean>;
  /** Moves the lead and the traffic to other nodes, before the host shuts down. */
  handOver(): Promise<void>;
}

export interface FollowAddressOptions {
  readonly config: Config;
  /**
   * Starts all components. `givenUp`: the address has changed or the node is to stop, so a start that waits for other nodes should
   * fail. `stopping`: any start should. Neither is aborted by a stop that comes after the start.
   */
  readonly start: (config: Config, givenUp: AbortSignal, stopping: AbortSignal) => Promise<StartedNode>;
  /** The node could not be restarted; the process should end. */
  readonly onFatal: (error: unknown) => void;
  readonly logger: Logger;
}

export interface RunningNode {
  /** Resolves when the node is Ready, or was stopped before that. Rejects when it cannot start. */
  readonly started: Promise<void>;
  /** Does nothing unless the node has started. */
  handOver(): Promise<void>;
  /** May be called at any time. */
  stop(): Promise<void>;
}

/** A node that has joined keeps its address while the host has it, or has no other. */
function firstNodeIp(config: Config): string {
  const { dataDir, nodeIp, join } = config;
  const last = readMembership(dataDir)?.nodeIp;
  if (last === undefined)
    return nodeIp === '127.0.0.1' && join === '' && canUseFallbackAddress(config) ? fallbackNodeIp : nodeIp;
  return nodeIp === '127.0.0.1' || hostAddresses().some(({ address }) => address === last) ? last : nodeIp;
}

/**
 * Starts the node. If its address was detected rather than given, restarts its components whenever the host gets another one:
 * a change while the node runs takes the same path as one across a reboot. Pods keep running.
 */
export function startFollowingAddress({ config, start, onFatal, logger }: FollowAddressOptions): RunningNode {
  let nodeIp = config.nodeIpIsDetected ? firstNodeIp(config) : config.nodeIp;
  /** Undefined while the node starts or stops. */
  let running: StartedNode | undefined;
  let held: HostAddress | undefined;
  let stopping: Promise<void> = Promise.resolve();
  const watches: (() => void)[] = [];
  const unwatch = (): void => {
    for (const end of watches.splice(0)) end();
  };
  let stopped = false;
  let starting: Promise<unknown> = Promise.resolve();
  let abortStart = (): void => {};

  const stopRunning = (): Promise<void> => {
    if (running !== undefined) stopping = Promise.resolve(running.stop({ isExit: stopped }));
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
    const [givenUp, stop] = [new AbortController(), new AbortController()];
    const onMoved = (from: string, to: string): void => {
      logger.warn({ from, to }, "this host's address has changed: restarting the node; pods keep running");
      unwatch();
      if (from === nodeIp) nodeIp = to;
      givenUp.abort();
      if (running !== undefined) restart().catch(onFatal);
    };
    if (config.nodeIpIsDetected) {
      held = hostAddresses().find(({ address }) => address === nodeIp) ?? held;
      const mayFallBack = async (): Promise<boolean> => running?.mayFallBack() ?? false;
      watches.push(watchNodeIp({ nodeIp, held, mayFallBack, onChange: (next) => onMoved(nodeIp, next) }));
    }
    abortStart = () => {
      givenUp.abort();
      stop.abort();
    };
    const current = { ...config, nodeIp };
    starting = start(current, givenUp.signal, stop.signal).then((node) => {
      running = node;
      // The start has put the cluster's settings into `current`.
      const detectsIpv6 = current.podCidr.includes(',') && current.nodeIpv6 === undefined;
      if (detectsIpv6 && !givenUp.signal.aborted) watches.push(watchNodeIpv6(nodeIp, onMoved));
    });
    try {
      await starting;
    } catch (error) {
      if (!givenUp.signal.aborted) throw error;
      if (!stopped) logger.info({ err: error }, 'the start at the old address was given up');
    } finally {
      abortStart = () => {};
    }
    if (givenUp.signal.aborted && !stopped) await restart();
  };

  return {
    started: startAtCurrentAddress(),
    handOver: async () => running?.handOver(),
    async stop() {
      stopped = true;
      unwatch();
      abortStart();
      // `started` reports a start that fails.
      await Promise.allSettled([starting]);
      await stopRunning();
    },
  };
}
