// Large clusters of simulated nodes that have a real one's connections, watches and requests: Balsa's, and Kubernetes'.
//
// The simulated traffic is first compared with a real agent's. New nodes join 16 at a time, and then 30 pods for each
// are created at once (up). Throughout, a prober changes an EndpointSlice, a pod's label and a policy twice a second.
// A change's lag lasts until the last node has it.
import { previousRelease } from '../stacks/release.ts';
import { checkAgent } from './cluster/check-agent.ts';
import { clusterScaleOptions } from './cluster/options.ts';
import { type AgentLoad, podsPerNode, replicas, runAgents } from './cluster/run-agents.ts';
import { buildLoadProgram } from './cluster/run-load.ts';
import * as tables from './cluster/scale-tables.ts';
import { apiserverEtcd } from './common/apiserver-etcd.ts';
import { withCleanUp } from './common/clean-up.ts';
import { enterControlPlaneNetwork, kubernetesVersions, programsOf } from './common/control-planes.ts';
import { printNote } from './common/markdown.ts';
import { versionOf } from './common/processes.ts';
import { releasePrograms, releaseSources, withOwnAddons } from './common/release.ts';

const { parts, sizes, restSeconds, setUp, ...options } = clusterScaleOptions();

// Downloads come first: the private network has no way out.
const program = buildLoadProgram();
const etcd = parts.has('etcd') ? versionOf(apiserverEtcd()) : '';
const peer = parts.has('kubernetes') ? kubernetesVersions() : '';
const release = parts.has('release') && {
  tree: releaseSources(previousRelease),
  programs: releasePrograms(previousRelease),
};
enterControlPlaneNetwork(import.meta.url);

/** Returns the steps that were measured, also if the run then broke down. */
async function run(
  scenario: AgentLoad['scenario'],
  servers: AgentLoad['servers'],
  sizes: readonly number[],
  restSeconds = 0,
  build: Partial<Pick<AgentLoad, 'tree' | 'programs'>> = {},
): Promise<tables.Step[]> {
  const steps: tables.Step[] = [];
  const phasesOfSizes = new Map<number, tables.Step['phases']>([[0, {}]]);
  let last = { nodes: 0, pods: 0 };
  await runAgents(program, { scenario, servers, sizes, restSeconds, ...setUp, ...build }, (phase) => {
    const { nodes, pods } = phase;
    if (!phasesOfSizes.has(nodes)) {
      const phases = { ...phasesOfSizes.get(0) };
      phasesOfSizes.set(nodes, phases);
      steps.push({ nodes, added: { nodes: nodes - last.nodes, pods: pods - last.pods }, phases });
      last = { nodes, pods };
    }
    phasesOfSizes.get(nodes)![phase.phase] = phase;
    // The size at which Kubernetes runs out of time is a result.
    if (!phase.finished && servers !== 'kubernetes') process.exitCode = 1;
  }).catch((error: unknown) => {
    console.error(error);
    process.exitCode = 1;
  });
  return steps;
}

if (parts.has('agent')) {
  const differences = await withCleanUp(checkAgent);
  if (differences.length === 0)
    printNote('A real agent has the connections, watches and requests of the simulated ones.');
  else {
    printNote(['A real agent differs from test/bench/cluster/agent-traffic.ts:', ...differences].join('\n- '));
    process.exitCode = 1;
  }
}
printNote(`${podsPerNode} pods for each node, in Deployments of ${replicas}, and a NetworkPolicy.`);
if (parts.has('failover')) (await run('failover', 'three', [options.failoverNodes])).forEach(tables.printFailover);
if (parts.has('rollout')) {
  const [one] = await run('rollout', 'one', [options.rolloutNodes]);
  const [three] = await run('rollout', 'three', [options.rolloutNodes]);
  if (one && three) tables.printRollout(one, three);
}
if (parts.has('rest')) tables.printRest(await run('rest', 'one', [options.restNodes], restSeconds));
if (parts.has('memory'))
  (await run('memory', 'one', [Math.ceil(options.memoryPods / podsPerNode)], restSeconds)).forEach(tables.printMemory);

if (release) {
  // The release is built with the host's RocksDB, so both sides use that.
  const ours = await run('ladder', 'one', sizes, 0, { programs: withOwnAddons(programsOf(setUp.tree)) });
  const theirs = await run('ladder', 'one', sizes, 0, release);
  tables.printLadder([...tables.columnsOf(ours), ...tables.columnsOf(theirs, `, ${previousRelease.version}`)]);
}

const onEtcd = parts.has('etcd') ? await run('ladder', 'etcd', sizes.slice(0, 1)) : [];
// `policy` is the ladder's first size.
const ladderSizes = parts.has('ladder') ? sizes : sizes.slice(0, parts.has('policy') ? 1 : 0);
const balsa = ladderSizes.length > 0 ? await run('ladder', 'one', ladderSizes, restSeconds) : [];
tables.printLadder([...tables.columnsOf(balsa), ...tables.columnsOf(onEtcd, `, on etcd ${etcd}`)]);
if (parts.has('ladder')) tables.printLargest('Balsa', balsa);
tables.printRest(balsa.filter(({ phases }) => phases.rest !== undefined));
if (parts.has('kubernetes')) {
  const kubernetes = await run('ladder', 'kubernetes', sizes);
  tables.printKubernetesLadder(peer, kubernetes);
  tables.printLargest('Kubernetes', kubernetes);
  tables.printRatios(balsa, kubernetes);
}
