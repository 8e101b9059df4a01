import { isDeepStrictEqual } from 'node:util';
import { JoinService } from '../../../proto/generated/balsa/join/v1/join.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import type { KeyPair } from '../../transport/tls/certificate.ts';
import type { AgentSettings } from '../../transport/tunnel/server-status.ts';
import { proveHolder } from './agent-certificates.ts';
import { askServers, UnknownCaError } from './ask-servers.ts';
import { apiUrlOf, type JoinAddress, joinAddressOf } from './join-address.ts';
import { JoinError, KeptJoinConnection } from './join-call.ts';
import { chooseServerUrls } from './reachable-servers.ts';
import { askIfReplaced } from './replaced-store.ts';

export interface MembershipCheckOptions {
  /** The node's certificate `kubelet`, as it is now. */
  readonly pair: KeyPair;
  readonly ca: () => string;
  /** Addresses of the Kubernetes API of other nodes, as they are now. */
  readonly servers: () => Promise<readonly string[]>;
  /** The address from `--join`. It is asked at the start, and whenever no known server answers. */
  readonly join?: JoinAddress | undefined;
  /** Told the addresses of the Kubernetes API when the server that answered is at none of the known ones. */
  readonly onServers?: (servers: readonly string[]) => void;
  /**
   * On a server, the cluster ID of its store. A server asks all other servers, because those left behind by a reset
   * would vouch for each other.
   */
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

export interface MembershipCheck {
  /** Resolves when the first check is over, whatever came of it. */
  readonly checked: Promise<void>;
  /**
   * Takes the settings that an agent's server sends through its tunnel, and pauses the checks: that server closes the tunnel of a
   * removed node. Undefined resumes them. Either takes effect after `jitterMs`.
   */
  onTold(settings: AgentSettings | undefined, jitterMs: number): void;
  stop(): Promise<void>;
}

const defaultEveryMs = 15_000;
/** An agent that has lost its server mostly has another by then. */
const resumeAfterMs = 2000;

const isLockedOut = (error: unknown): boolean =>
  error instanceof UnknownCaError || (error instanceof JoinError && error.isRefusal);

/**
 * Asks the servers now and then whether this node still belongs to the cluster: to one that was removed while it was cut off or
 * stopped nobody speaks any more, and it would try to come back for ever.
 */
export function startMembershipCheck(options: MembershipCheckOptions): MembershipCheck {
  const { pair, clusterId = 0n, logger } = options;
  const connection = clusterId === 0n ? new KeptJoinConnection() : undefined;
  let stopped = false;
  let timer: NodeJS.Timeout | undefined;
  let wasAnswered = false;
  let isAsking = false;
  let told: AgentSettings | undefined;
  const take = (settings: AgentSettings): void => {
    options.onRanges?.(settings);
    if (settings.storedSettings) options.onSettings?.(JSON.parse(settings.storedSettings));
  };
  const end = (reason: string): void => {
    if (stopped) return;
    stopped = true;
    options.onRemoved(reason);
  };
  const askAnyOf = async (servers: readonly string[]): Promise<void> => {
    const request = { certificate: pair.cert, signature: proveHolder(pair.cert, pair.key), clusterId };
    const known = { servers, join: wasAnswered ? undefined : options.join };
    wasAnswered = false;
    const { removed, reason, settings } = await askServers(
      known,
      options.ca(),
      (call) => call(JoinService.belong, request),
      connection?.call,
    );
    wasAnswered = true;
    if (stopped) return;
    if (settings !== undefined && told === undefined) take(settings);
    if (settings !== undefined && options.onServers !== undefined) {
      const found = await chooseServerUrls(settings, servers, options.ca(), known.join && apiUrlOf(known.join));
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
      const reason = await askIfReplaced(joinAddressOf(server), options.ca(), clusterId).catch((err: unknown) => {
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
  const schedule = (delayMs: number): void => {
    clearTimeout(timer);
    if (stopped || told !== undefined) connection?.close();
    if (!stopped)
      timer = setTimeout(
        guarded(logger, () => (told === undefined ? poll() : take(told))),
        delayMs,
      ).unref();
  };
  const poll = async (): Promise<void> => {
    isAsking = true;
    await ask().catch((error: Error) => {
      if (!stopped) logger.warn(`the membership check failed: ${error.message}`);
    });
    isAsking = false;
    schedule(told === undefined ? (options.everyMs ?? defaultEveryMs) : 0);
  };
  return {
    checked: poll(),
    onTold(settings, jitterMs) {
      if (isDeepStrictEqual(settings, told)) return;
      told = settings;
      if (!isAsking) schedule(jitterMs + (told === undefined ? resumeAfterMs : 0));
    },
    async stop() {
      stopped = true;
      clearTimeout(timer);
      connection?.close();
    },
  };
}
