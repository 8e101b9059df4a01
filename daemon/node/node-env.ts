import type { ApiServer } from '../api/api-server.ts';
import type { ComponentReport } from '../apimachinery/balsa/component-report.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { Config } from '../config/config.ts';
import type { Controllers } from '../controllers/controllers.ts';
import type { Membership } from '../data-directory/membership-file.ts';
import type { Router } from '../haproxy/router.ts';
import type { Observe } from '../health/monitor.ts';
import type { Kubelet } from '../kubelet/kubelet.ts';
import type { RestartHeartbeat } from '../kubelet/node/restart-heartbeat.ts';
import type { Containerd } from '../kubelet/runtime/containerd/containerd.ts';
import type { CriDockerd } from '../kubelet/runtime/docker/cri-dockerd.ts';
import type { ComponentContext, ComponentStatus, Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import type { Startup } from '../lib/startup.ts';
import type { MembershipCheck } from '../membership/join/membership-check.ts';
import type { Network } from '../network/network.ts';
import type { NetworkPolicyEnforcer } from '../network/policy/network-policy.ts';
import type { PathJudge } from '../node-loss/rules/reachability.ts';
import type { CheckpointWriter } from '../offline/writer.ts';
import type { PluginHost } from '../plugins/plugin-host.ts';
import type { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import type { NodeSettings } from '../settings/node-settings.ts';
import type { ServerSettings } from '../settings/server-settings.ts';
import type { RunningSchedule } from '../snapshots/snapshot-schedule.ts';
import type * as agent from './agent.ts';
import type * as access from './agent-access.ts';
import type { NodeDisks } from './disks.ts';
import type { ImportHold } from './import-hold.ts';
import type { Leader } from './leader.ts';
import type { NodeState, StateField } from './node-state.ts';
import type { OfflineMode } from './offline.ts';
import type { SharedPort } from './server-api.ts';
import type { EarlyControl } from './server-control.ts';
import type { Certificates, ServerStore } from './server-store.ts';

/** The environment that every component of a node is given. */
export interface NodeEnv {
  /** The cluster's options in it change when the row `applied-settings` starts. */
  readonly config: Config;
  readonly settings: NodeSettings;
  readonly membership: Membership | undefined;
  readonly startup: Startup;
  /** The URLs of the cluster's API servers; kept up to date in place. */
  readonly servers: string[];
  /** Returns a logger with another `component` than the row's name. Its uncaught errors and health checks are still the row's. */
  readonly log: (component: string) => Logger;
  readonly state: NodeState;
  readonly node: {
    readonly offline: OfflineMode;
    readonly components: (isWanted?: (row: string) => boolean) => readonly ComponentStatus[];
    /** Returns the components' health for the Node object. Absent in a test cluster. */
    readonly componentReport?: () => ComponentReport;
    readonly failedServerComponents: () => string | undefined;
  };
}

/** The values that a node's components provide to the components that need them. */
export interface NodeParts {
  disks: NodeDisks;
  containerd: Containerd | undefined;
  'cri-dockerd': CriDockerd | undefined;
  plugins: PluginHost | undefined;
  certificates: Certificates;
  'secrets-encryption': SecretsKeys;
  store: ServerStore;
  'restart-heartbeat': RestartHeartbeat;
  snapshots: RunningSchedule;
  'early-control': EarlyControl;
  'shared-port': SharedPort;
  'membership-check': MembershipCheck;
  settings: ServerSettings | undefined;
  'applied-settings': unknown;
  api: ApiServer;
  'certificate-changes': unknown;
  'import-hold': ImportHold;
  leader: Leader;
  informers: SharedInformers;
  health: Observe;
  controllers: Controllers;
  'plugin-controllers': Stoppable | undefined;
  'agent-certificates': access.AgentPki;
  'agent-membership-check': MembershipCheck | undefined;
  checkpoint: CheckpointWriter | undefined;
  access: access.AgentAccess;
  addresses: string[];
  'network-policy': NetworkPolicyEnforcer;
  kubelet: Kubelet;
  reachability: PathJudge;
  /** Undefined if it is disabled. */
  network: Network | undefined;
  proxy: agent.Proxy;
  haproxy: Router;
}

export type NodeNeeds<Name extends keyof NodeParts> = Pick<NodeParts, Name>;

/** The environment as one row sees it: with only the state that the row declares. */
export type RowEnv<Reads extends StateField, Writes extends StateField> = Omit<NodeEnv, 'state'> & {
  readonly state: Pick<Readonly<NodeState>, Reads> & Pick<NodeState, Writes>;
};

export type NodeContext<Reads extends StateField = never, Writes extends StateField = never> = RowEnv<Reads, Writes> &
  ComponentContext<NodeParts>;
