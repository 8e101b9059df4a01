import type { ApiServer } from '../api/api-server.ts';
import type { ServingApi } from '../api/filters/call-filters.ts';
import type { ListSource } from '../health/judge.ts';
import type { LeaderWatchdog } from '../leader-election/leader-watchdog.ts';
import type { NodeRemoval } from '../membership/removal/node-removal.ts';
import type { PluginHost } from '../plugins/plugin-host.ts';
import type { ServerSettings } from '../settings/server-settings.ts';
import type { AcceptConnection } from '../transport/shared-port/port-router.ts';
import type { StoreSyncs } from './disks.ts';
import type { SharedPlugins } from './shared-plugins.ts';

/**
 * The values that a node's components share outside their declared dependencies (`needs`), because the reading
 * component starts before the writing one, or must keep running when the writing one restarts. Each component's row in
 * the component table lists the fields that it `reads` and `writes`, and the types let its start function use no
 * others. A field keeps its value when the component that wrote it stops, unless the field's comment says otherwise.
 */
export class NodeState {
  isLeader = false;
  /** `balsactl migrate import` has paused the leader's components. */
  isPausedByImport = false;
  /** Undefined on an external etcd. */
  isOnlyServer: (() => Promise<boolean>) | undefined;
  /** Undefined on an agent, and on an external etcd. */
  storeSyncs: StoreSyncs | undefined;
  /** Undefined while the API server is down. */
  servingApi: ServingApi | undefined;
  /** Undefined while the API server is down. */
  removal: NodeRemoval | undefined;
  /** Undefined while the API server is down. */
  kubeletDialer: ApiServer['kubeletDialer'] | undefined;
  /**
   * These two functions hand a connection that arrived on the Kubernetes API's port to the join API or the control API.
   * If that API has stopped, the connection is closed.
   */
  acceptJoin: AcceptConnection | undefined;
  acceptControl: AcceptConnection | undefined;
  /**
   * These three fields are set before their components have finished starting, so that `balsactl` can
   * reach a component whose start is still waiting.
   */
  serverSettings: ServerSettings | undefined;
  sharedPlugins: SharedPlugins | undefined;
  plugins: PluginHost | undefined;
  leaderWatchdog: LeaderWatchdog | undefined;
  /** The leader's informers, for the health rules. Undefined while they do not run. */
  leaderObjects: ListSource | undefined;
}

export type StateField = keyof NodeState;
