import { join } from 'node:path';
import { eventually, type TestNode } from '../../harness/test-node.ts';
import { apiserverEtcd } from '../common/apiserver-etcd.ts';
import { withCleanUp } from '../common/clean-up.ts';
import { ControlPlane } from '../common/control-planes.ts';
import { goFlags } from '../common/go.ts';
import { sized } from '../common/size.ts';
import { Testbed } from '../common/testbed.ts';
import * as traffic from './agent-traffic.ts';
import { type Phase, phasesOf, podCidr, token, tokenFlagOf } from './run-load.ts';

export const podsPerNode = 30;
export const replicas = 50;
export const maxP99Ms = 1000;

export interface AgentLoad {
  /** The numbers of nodes that the cluster grows through. */
  readonly sizes: readonly number[];
  readonly variant: 'ladder' | 'etcd' | 'policy' | 'failover';
  readonly limitSeconds: number;
}

type Figures<Name extends string> = Readonly<Record<Name, number>>;

export type AgentPhase = Phase &
  Figures<'nodes' | 'unhealthyNodes' | 'watchEvents' | 'watchBytes' | 'watchLagSeconds' | 'relists' | 'retries'> &
  Figures<'apiCpuSeconds' | 'storeCpuSeconds' | 'loadCpuSeconds'> & {
    /** Of a failover, with its last phase. */
    readonly outcome?: Figures<
      | 'writeGapMs'
      | 'slowestWriteMs'
      | 'bindingGapMs'
      | 'cutWatches'
      | 'watchesBackMs'
      | 'lostWrites'
      | 'lostPods'
      | 'duplicatePods'
    >;
  };

async function startServers(plane: ControlPlane, servers: readonly TestNode[], onEtcd: boolean): Promise<void> {
  const first = servers[0]!;
  const flags = ['--role=server', tokenFlagOf(plane), `--pod-cidr=${podCidr}`, '--max-stored-bytes=1Gi'];
  if (onEtcd) {
    await plane.start(
      ...first.namespace.enter([
        apiserverEtcd(),
        `--data-dir=${plane.directory}/etcd`,
        '--quota-backend-bytes=8000000000',
      ]),
    );
    flags.push('--store-endpoints=http://127.0.0.1:2379');
  }
  await first.start(undefined, flags);
  for (const server of servers.slice(1))
    await server.start(undefined, [
      ...flags,
      `--join=${first.namespace.address}`,
      `--token=${await first.createToken('server')}`,
    ]);
  await eventually('the controllers run', () => first.kubectl(['get', 'serviceaccount', 'default']));
}

/** Starts the servers, puts simulated agents and their pods on them, and removes them. */
export function runAgents(
  program: string,
  { sizes, variant, limitSeconds }: AgentLoad,
  onPhase: (phase: AgentPhase) => void,
): Promise<void> {
  return withCleanUp(async (scope) => {
    const plane = ControlPlane.create(scope);
    const testbed = new Testbed(scope);
    const servers = Array.from({ length: variant === 'failover' ? 3 : 1 }, (_, i) => testbed.host(`server${i + 1}`));
    await startServers(plane, servers, variant === 'etcd');
    const cluster = {
      servers: servers.map(({ name, namespace, pid }) => ({ name, host: namespace.address, pid })),
      etcdPid: plane.pids()[0],
      pkiDir: join(servers[0]!.dataDir, 'pki'),
      sizes,
      podsPerNode,
      maxP99Ms,
    };
    const watches = [...traffic.watches, ...(variant === 'policy' ? traffic.policyWatches : [])];
    const pids = [...servers.map(({ pid }) => pid), ...plane.pids()];
    console.error(
      `${variant}: processes ${pids.join(', ')}; files in ${servers.map(({ directory }) => directory).join(', ')}`,
    );
    const flags = goFlags({
      agents: plane.file('plan.json', JSON.stringify([cluster, { ...traffic, watches }])),
      server: `https://${servers.at(-1)!.namespace.address}:6443`,
      token,
      pids: pids.join(','),
      replicas,
      // A new leader gives each node a whole grace period before it marks it.
      idle: sized(variant === 'failover' ? '60s' : '10s', '1s'),
      limit: `${limitSeconds}s`,
    });
    try {
      for await (const phase of phasesOf<AgentPhase>(scope, variant, program, flags)) onPhase(phase);
    } catch (error) {
      for (const server of servers) console.error(server.tail(10));
      throw error;
    }
  });
}
