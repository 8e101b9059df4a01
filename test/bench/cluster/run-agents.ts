import { join, resolve } from 'node:path';
import { joinFlags } from '../../harness/cluster.ts';
import { eventually, type Programs, type TestNode } from '../../harness/test-node.ts';
import { apiserverEtcd } from '../common/apiserver-etcd.ts';
import { type Scope, withCleanUp } from '../common/clean-up.ts';
import { ControlPlane, programsOf } from '../common/control-planes.ts';
import { goFlags } from '../common/go.ts';
import { sized } from '../common/size.ts';
import { shieldHost, Testbed } from '../common/testbed.ts';
import * as ownTraffic from './agent-traffic.ts';
import { kubernetesTraffic, policyAgentRole } from './kubernetes-traffic.ts';
import { checkPolicyPeers, heapFileOf, startRealAgent } from './real-agent.ts';
import { balsaFlagsOf, type Phase, phasesOf, podCidr, type SetUp, startPeer, token, tokenFlagOf } from './run-load.ts';

export const podsPerNode = 30;
export const replicas = 50;
export const maxP99Ms = 1000;

export interface AgentLoad extends SetUp {
  /** See scenarios.go. */
  readonly scenario: 'ladder' | 'rest' | 'rollout' | 'failover' | 'memory';
  readonly servers: 'one' | 'three' | 'etcd' | 'kubernetes';
  /** The numbers of nodes that the cluster grows through. */
  readonly sizes: readonly number[];
  /** 0: the ladder ends without a rest. */
  readonly restSeconds: number;
  /** Default: those of `tree`. */
  readonly programs?: Programs;
  /** The mean time between two changes of each of the prober's objects. */
  readonly probeMs: number;
}

type Figures<Name extends string> = Readonly<Record<Name, number>>;

export type AgentPhase = Phase &
  Figures<'nodes' | 'pods' | 'unhealthyNodes' | 'watchEvents' | 'watchBytes' | 'viewBytes' | 'relists' | 'retries'> &
  Figures<`apiCpuSecondsOfServer${number}`> &
  Figures<`${'leader' | 'api' | 'store' | 'load' | 'idle'}CpuSeconds` | 'apiWaitSeconds'> & {
    readonly lagSeconds: Figures<'endpointslices' | 'pods' | 'networkpolicies'>;
    readonly agentsOfServers: readonly number[];
    /** An index of `agentsOfServers`. */
    readonly leader: number;
    /** Each scenario has some of these. */
    readonly outcome?: Partial<
      Figures<'writeGapMs' | 'slowestWriteMs' | 'bindingGapMs' | 'cutWatches' | 'watchesBackMs'> &
        Figures<'failedWrites' | 'lostWrites' | 'duplicateWrites' | 'lostPods' | 'duplicatePods'> &
        Figures<'residentBytes' | 'heapBytes'> & { readonly leaderChanged: boolean }
    >;
  };

interface Cluster {
  /** For the variable `cluster` of scenarios.go. */
  readonly plan: object;
  readonly traffic: object;
  readonly pids: readonly number[];
  readonly realAgent?: TestNode | undefined;
  logs(): string;
}

async function startServers(plane: ControlPlane, servers: readonly TestNode[], onEtcd: boolean): Promise<void> {
  const first = servers[0]!;
  const flags = ['--role=server', tokenFlagOf(plane), `--pod-cidr=${podCidr}`, '--max-stored-bytes=1Gi'];
  if (onEtcd) {
    const etcd = [apiserverEtcd(), `--data-dir=${plane.directory}/etcd`, '--quota-backend-bytes=8000000000'];
    await plane.start(...first.namespace.enter(etcd));
    flags.push('--store-endpoints=http://127.0.0.1:2379');
  }
  await first.start(undefined, flags);
  for (const server of servers.slice(1))
    await server.start(undefined, [...flags, ...(await joinFlags(first, 'server'))]);
  await eventually('the controllers run', () => first.kubectl(['get', 'serviceaccount', 'default']));
}

/** The servers of another tree get the traffic of that tree's agents. */
async function trafficOf({ tree, scenario }: AgentLoad): Promise<object> {
  const table: typeof ownTraffic =
    tree === undefined ? ownTraffic : await import(resolve(tree, 'test/bench/cluster/agent-traffic.ts'));
  // Beside a real agent, the simulated ones only have to run their pods.
  if (scenario === 'memory') return { ...table, watches: table.watches.filter(({ as }) => as === 'kubelet') };
  return {
    ...table,
    watches: [...table.watches, ...table.policyWatches],
    podStop: table.podStop ?? ownTraffic.podStop,
  };
}

const processOf = ({ name, namespace, pid }: TestNode): object => ({ name, host: namespace.address, pid });

async function startBalsaCluster(scope: Scope, plane: ControlPlane, load: AgentLoad): Promise<Cluster> {
  if (load.scenario === 'memory') shieldHost(scope);
  const testbed = new Testbed(scope, load.programs ?? programsOf(load.tree));
  const servers = Array.from({ length: load.servers === 'three' ? 3 : 1 }, (_, i) => testbed.host(`server${i + 1}`));
  await startServers(plane, servers, load.servers === 'etcd');
  const realAgent = load.scenario === 'memory' ? await startRealAgent(testbed, servers[0]!) : undefined;
  console.error(`${load.scenario}: files in ${servers.map(({ directory }) => directory).join(', ')}`);
  return {
    plan: {
      servers: servers.map(processOf),
      etcdPid: plane.pids()[0],
      pkiDir: join(servers[0]!.dataDir, 'pki'),
      ...(realAgent && { realAgent: processOf(realAgent), heapFile: heapFileOf(realAgent), probeMs: 0 }),
    },
    traffic: await trafficOf(load),
    pids: [...servers.map(({ pid }) => pid), ...plane.pids()],
    realAgent,
    logs: () => servers.map((server) => server.tail(10)).join('\n'),
  };
}

async function startKubernetesCluster(plane: ControlPlane): Promise<Cluster> {
  await startPeer(plane, ['--enable-admission-plugins=NodeRestriction']);
  await plane.waitFor('get serviceaccount default');
  for (const command of policyAgentRole) await plane.kubectl(command);
  const pids = plane.pids();
  const [etcdPid, pid] = pids;
  return {
    plan: { servers: [{ name: 'kube-apiserver', host: '127.0.0.1', pid }], etcdPid, pkiDir: plane.directory },
    traffic: kubernetesTraffic,
    pids,
    logs: () => plane.logs(),
  };
}

/** Starts the servers, puts simulated nodes and their pods on them, and removes them. */
export function runAgents(program: string, load: AgentLoad, onPhase: (phase: AgentPhase) => void): Promise<void> {
  const { scenario, servers, sizes, restSeconds, probeMs, limitSeconds } = load;
  const title = `${scenario}-${servers}`;
  return withCleanUp(async (scope) => {
    const plane = ControlPlane.create(scope);
    const isBalsa = servers !== 'kubernetes';
    const cluster = isBalsa ? await startBalsaCluster(scope, plane, load) : await startKubernetesCluster(plane);
    console.error(`${title}: processes ${cluster.pids.join(', ')}`);
    const plan = { scenario, sizes, podsPerNode, maxP99Ms, probeMs, restMs: restSeconds * 1000, ...cluster.plan };
    const flags = goFlags({
      agents: plane.file('plan.json', JSON.stringify([plan, cluster.traffic])),
      token,
      pids: cluster.pids.join(','),
      replicas,
      // A new leader gives each node a whole grace period before it marks it.
      idle: sized(scenario === 'failover' ? '60s' : '10s', '1s'),
      limit: `${limitSeconds}s`,
      ...(isBalsa && balsaFlagsOf(load, title)),
    });
    try {
      for await (const phase of phasesOf<AgentPhase>(scope, title, program, flags)) {
        if (cluster.realAgent !== undefined && phase.phase === 'rest')
          await checkPolicyPeers(cluster.realAgent, phase.pods);
        onPhase(phase);
      }
    } catch (error) {
      console.error(cluster.logs());
      throw error;
    }
  });
}
