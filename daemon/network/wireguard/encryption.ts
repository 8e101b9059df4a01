import { encryptionSetting } from '../../apimachinery/balsa/network-encryption.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { configmaps } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { errorMessage } from '../../lib/errors.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { SyncLoop } from '../../lib/sync-loop.ts';
import type { KernelEvent } from '../../netlink/netlink.ts';
import { isSameReport, type NodeReport, reportOn, writeReport } from './node-report.ts';
import { isEncryptionOn } from './setting.ts';
import { hasWireguardState, Wireguard, type WireguardOptions } from './wireguard.ts';

export interface EncryptionOptions extends WireguardOptions {
  /** May read the cluster's setting. */
  readonly settingClient: ApiClient;
  /** May write this node's Node; undefined while the node runs from its checkpoint. */
  readonly nodeClient: ApiClient | undefined;
  /** The setting, or the way to a peer, has changed. */
  readonly onChange: () => void;
}

/** Has this node follow the cluster's setting for encryption, and say on its Node what came of it. */
export interface Encryption {
  /** Resolves when the setting has been read. */
  start(): Promise<void>;
  /** Comes first in a sync of the network: blocks plain text, or removes all of WireGuard. Returns whether encryption is on. */
  applySetting(own: Node): Promise<boolean>;
  /** While it is on: the link, its peers and the routes. Returns the peers' addresses. */
  syncLink(own: Node, all: readonly Node[], mtu: number): Promise<string[]>;
  /** True: the event calls for a sync. */
  notice(event: KernelEvent): boolean;
  problem(): string | undefined;
  stop(): Promise<void>;
}

export function createEncryption(options: EncryptionOptions): Encryption {
  const { netlink, dataDir, nodeClient, onChange, logger } = options;
  const { namespace, name } = encryptionSetting;
  const informers = createSharedInformers(options.settingClient, logger);
  const settings = informers.informer(configmaps, { namespace, fieldSelector: `metadata.name=${name}` });
  settings.addHandler({ onAdd: onChange, onUpdate: onChange, onDelete: onChange });
  const wireguard = new Wireguard(options);
  /** Undefined before the first sync. */
  let wasOn: boolean | undefined;
  let problem: string | undefined;

  // A loop of its own, so that a server that does not answer holds up no change to the kernel.
  let pending: { readonly own: Node; readonly wanted: NodeReport } | undefined;
  const reports = new SyncLoop({
    async sync() {
      const report = pending;
      if (report !== undefined && nodeClient !== undefined) await writeReport(nodeClient, report.own, report.wanted);
      if (pending === report) pending = undefined;
    },
    minInterval: 200,
    maxInterval: 30_000,
    failure: 'cannot write the state of WireGuard to the Node',
    logger,
  });
  const report = (own: Node, wanted: NodeReport): void => {
    pending = isSameReport(reportOn(own), wanted) ? undefined : { own, wanted };
    if (pending !== undefined) reports.request();
  };
  let handshakes: Periodic | undefined;
  const pollHandshakes = (intervalMs: number | undefined): void => {
    void handshakes?.stop();
    // A sync reports why the link cannot be read.
    const poll = (): Promise<unknown> => wireguard.needsSync().then((isNeeded) => isNeeded && onChange(), onChange);
    handshakes = intervalMs === undefined ? undefined : every(intervalMs, { logger }, poll);
  };

  return {
    start: () => informers.start(),
    async applySetting(own) {
      const isOn = isEncryptionOn(settings.lister.list()[0], dataDir);
      if (isOn) {
        await wireguard.guard(own);
        if (wasOn !== true) logger.info('pod traffic between nodes goes through WireGuard');
      } else {
        if (wasOn !== false && (await hasWireguardState(netlink, dataDir))) {
          await wireguard.remove();
          logger.warn('network encryption is turned off: pod traffic between nodes is in plain text');
        }
        pollHandshakes(undefined);
        problem = undefined;
        report(own, {});
      }
      wasOn = isOn;
      return isOn;
    },
    async syncLink(own, all, mtu) {
      try {
        const state = await wireguard.sync(own, all, mtu);
        if (state.problem !== undefined && state.problem !== problem) logger.warn(state.problem);
        problem = state.problem;
        report(own, { publicKey: state.publicKey, relays: state.relays });
        pollHandshakes(wireguard.pollMs);
        return [...new Set(state.peers.flatMap(({ ips }) => ips))];
      } catch (error) {
        pollHandshakes(undefined);
        problem = `the cluster encrypts pod traffic between nodes, and this node cannot: ${errorMessage(error)}`;
        // A key that is published stays: the link may still work.
        report(own, { ...reportOn(own), failure: problem });
        throw new Error(problem);
      }
    },
    notice: (event) => wireguard.notice(event),
    problem: () => problem ?? reports.problem,
    async stop() {
      await Promise.all([handshakes?.stop(), informers.stop(), reports.stop()]);
    },
  };
}
