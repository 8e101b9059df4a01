import { Metadata } from '@grpc/grpc-js';
import type { BelongResponse } from '../../../proto/generated/balsa/join/v1/join.ts';
import { hostOf } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import type { KeyPair } from '../../transport/tls/certificate.ts';
import { proveHolder } from './agent-certificates.ts';
import { askServers, UnknownCaError } from './ask-servers.ts';
import { defaultJoinPort, type JoinAddress, JoinError, KeptJoinConnection } from './join-call.ts';
import { reachableServers } from './reachable-servers.ts';
import { askIfReplaced } from './replaced-store.ts';

export interface MembershipCheckOptions {
  /** The node's certificate `kubelet`, as it is now. */
  readonly pair: KeyPair;
  readonly ca: () => string;
  /** Addresses of the Kubernetes API of other nodes, as they are now. */
  readonly servers: () => Promise<readonly string[]>;
  readonly joinPort: number | undefined;
  /** What `--join` names. It is asked at the start, and whenever no known server answers. */
  readonly join?: JoinAddress | undefined;
  /** Told the addresses of the Kubernetes API when the server that answered is at none of the known ones. */
  readonly onServers?: (servers: readonly string[]) => void;
  /** Of a server: its store's. A server asks all others, as those that a reset has left behind vouch for each other. */
  readonly clusterId?: bigint;
  /** Called once, with the reason if a server gave one. */
  readonly onRemoved: (why: string) => void;
  /** Told each time which addresses the server that answered gives to pods and Services. */
  readonly onRanges?: (ranges: { readonly podCidr: string; readonly serviceCidr: string }) => void;
  /** Told each time the stored settings that every node keeps. */
  readonly onSettings?: (values: Record<string, unknown>) => void;
  readonly everyMs?: number;
  readonly logger: Logger;
}

const defaultEveryMs = 15_000;

const isLockedOut = (error: unknown): boolean =>
  error instanceof UnknownCaError || (error instanceof JoinError && error.isRefusal);

/**
 * Asks the servers now and then whether this node still belongs to the cluster: to one that was removed while it was cut off or
 * stopped nobody speaks any more, and it would try to come back for ever.
 */
export function startMembershipCheck(options: MembershipCheckOptions): {
  /** Resolves when the first check is over, whatever came of it. */
  readonly checked: Promise<void>;
  stop(): Promise<void>;
} {
  const { pair, clusterId = 0n, logger } = options;
  const connection = clusterId === 0n ? new KeptJoinConnection() : undefined;
  let stopped = false;
  let timer: NodeJS.Timeout | undefined;
  let wasAnswered = false;
  const end = (reason: string): void => {
    if (stopped) return;
    stopped = true;
    options.onRemoved(reason);
  };
  const askAnyOf = async (servers: readonly string[]): Promise<void> => {
    const request = { certificate: pair.cert, signature: proveHolder(pair.cert, pair.key), clusterId };
    const known = { servers, joinPort: options.joinPort, join: wasAnswered ? undefined : options.join };
    wasAnswered = false;
    const { removed, reason, settings } = await askServers(
      known,
      options.ca(),
      (call) =>
        call<BelongResponse>((client, callOptions, done) => client.belong(request, new Metadata(), callOptions, done)),
      connection?.call,
    );
    wasAnswered = true;
    if (stopped) return;
    if (settings !== undefined) options.onRanges?.(settings);
    if (settings?.storedSettings) options.onSettings?.(JSON.parse(settings.storedSettings));
    if (settings !== undefined && options.onServers !== undefined) {
      const found = await reachableServers(settings, servers, options.ca());
      if (stopped) return;
      const [answering] = found;
      if (answering !== undefined && !servers.includes(answering)) options.onServers(found);
    }
    if (removed) end(reason);
  };
  /** A server that locks this one out may belong to the cluster that has replaced this one. */
  const askAsServer = (server: string): Promise<void> =>
    askAnyOf([server]).catch(async (error: unknown) => {
      if (!isLockedOut(error)) throw error;
      const address = { host: hostOf(server), port: options.joinPort ?? defaultJoinPort };
      const reason = await askIfReplaced(address, options.ca(), clusterId).catch((err: unknown) => {
        logger.debug({ err, server }, 'that server does not prove that it has replaced this store');
        throw error;
      });
      end(reason);
    });
  const ask = async (): Promise<void> => {
    const servers = await options.servers();
    if (servers.length === 0) return;
    if (clusterId === 0n) return askAnyOf(servers);
    const answers = await Promise.allSettled(servers.map(askAsServer));
    const failures = answers.filter((answer) => answer.status === 'rejected');
    const lockout = failures.find(({ reason }) => isLockedOut(reason));
    if (lockout !== undefined || failures.length === answers.length) throw (lockout ?? failures[0])?.reason;
  };
  const poll = async (): Promise<void> => {
    await ask().catch((error: Error) => {
      if (!stopped) logger.warn(`the membership check failed: ${error.message}`);
    });
    if (stopped) connection?.close();
    else
      timer = setTimeout(
        guarded(logger, () => poll()),
        options.everyMs ?? defaultEveryMs,
      ).unref();
  };
  return {
    checked: poll(),
    async stop() {
      stopped = true;
      clearTimeout(timer);
      connection?.close();
    },
  };
}
