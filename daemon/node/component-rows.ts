import type { Config } from '../config/config.ts';
import { isDisabled, type Part } from '../config/parts.ts';
import type { Component, ComponentTable } from '../lib/components/component.ts';
import { healthChecksOf, withHealthChecks } from '../lib/components/health-checks.ts';
import { ownedLogger, reportUncaught } from '../lib/uncaught-errors.ts';

import type { NodeEnv, NodeParts } from './node-env.ts';

/** A section of the node's component table. */
export type NodeRows = Partial<ComponentTable<NodeParts, NodeEnv>>;

export const isServer = ({ config }: NodeEnv): boolean => config.role.includes('server');
const isAgent = ({ config }: NodeEnv): boolean => config.role.includes('agent');

const places = {
  any: (): boolean => true,
  server: isServer,
  /** The server whose store leads or, on an external etcd, that holds the Lease. */
  leader: (env: NodeEnv): boolean => isServer(env) && env.node.isLeader && !env.node.isHeldByImport,
  /** Every node that runs pods. */
  agent: isAgent,
  'agent-only': (env: NodeEnv): boolean => !isServer(env),
};

type Row<Value, Needs extends keyof NodeParts> = Omit<Component<NodeParts, NodeEnv, Value, Needs>, 'enabled'> & {
  readonly when?: (config: Config) => boolean;
  /** `--disable` of this part turns the row off. */
  readonly part?: Part;
};

/** A row, and where it runs. A node does not wait for the leader's components. */
export function on<Value, Needs extends keyof NodeParts = never>(
  place: keyof typeof places,
  { when, part, ...row }: Row<Value, Needs>,
): Component<NodeParts, NodeEnv, Value> & { readonly place: keyof typeof places } {
  const enabled = (env: NodeEnv): boolean =>
    places[place](env) && (when?.(env.config) ?? true) && (part === undefined || !isDisabled(env.config, part));
  const start: typeof row.start = (needs, context) =>
    row.start(needs, {
      ...context,
      log: (component) =>
        ownedLogger(withHealthChecks(context.log(component), healthChecksOf(context.logger)), (uncaught) =>
          reportUncaught(context.logger, uncaught),
        ),
    });
  return { ...row, start, place, enabled, ...(place === 'leader' ? { mode: 'background', fencedBy: 'leader' } : {}) };
}

export const startsOffline = (config: Config): boolean => config.offlineStart;
export const usesEtcd = (config: Config): boolean => config.storeEndpoints.length > 0;
export const embedsStore = (config: Config): boolean => !usesEtcd(config);
export const backsUp = (config: Config): boolean => config.backupConfig !== '';
export const hasPool = (config: Config): boolean => config.loadBalancerPool.length > 0;
