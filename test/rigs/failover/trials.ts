// The faults of the table. Each trial leaves the cluster whole, for the next one.
import { setTimeout as delay } from 'node:timers/promises';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { log } from '../program.ts';
import { deployBehindTraefik, isServing, patchDeployment, podsOf, scheduleOnlyTo, settledPods } from './application.ts';
import { poolHolders, pullPlug, waitUntil } from './cluster.ts';
import { isCalm, longestWait, noneFails, notYet, resetWithin, rightAfter, within } from './measures.ts';
import { breakPodNetwork } from './network-faults.ts';
import { startTraefik } from './traefik.ts';
import { type Flow, flowTo, keptFlows, type Target } from './traffic.ts';
import type { Trial } from './trial.ts';

const newConnections = (targets: readonly Target[], pauseMs = 100): Flow[] =>
  targets.map((target) => flowTo(target, 'new', pauseMs));

async function measureReturn(trial: Trial, flows: readonly Flow[], bringBack: () => unknown): Promise<void> {
  const { api, cluster } = trial;
  const recovered = flows.filter((flow) => isCalm(trial.samplesOf(flow)));
  trial.faultAt = Date.now();
  await bringBack();
  for (const app of ['client', 'web'] as const) await settledPods(api, app, cluster.nodes.length);
  await trial.watchUntilCalm(flows);
  trial.measure('its return', noneFails, recovered);
  if (cluster.poolAddresses.length === 0) return;

  const counts = [...(await poolHolders(cluster)).values()].map((holders) => holders.length);
  const cell = { text: [...new Set(counts)].join(' or '), isMet: counts.every((count) => count === 1) };
  trial.rows.push({ title: 'holders of each address', goal: '1', cells: { 'pool address': cell } });
}

async function powerCut(trial: Trial): Promise<void> {
  const { cluster, victim } = trial;
  const targets = await trial.prepare('web');
  const web = newConnections(targets);
  const single = newConnections(await trial.prepare('single'), 200);
  const keepAlive = flowTo(targets.find(({ path }) => path === 'Ingress')!, 'keep-alive', 100);
  // The victim holds the pool address, and no survivor learns of a connection through it until the client sends.
  const kept = targets
    .flatMap((target) => keptFlows(target, cluster.nodes, 300, 3_000_000))
    .filter(({ path, style, node }) => path !== 'pool address' || (style === 'sending' && node === victim.name));
  const doomed = kept.filter(({ node }) => node === victim.name);
  const spared = kept.filter(({ node }) => node !== victim.name);
  await trial.start([...web, ...single, ...kept, keepAlive]);

  trial.faultAt = await pullPlug(victim);
  await trial.watchUntil(() => doomed.every((flow) => trial.samplesOf(flow).some(({ error }) => error)));
  await trial.watchUntilCalm([...web, ...single]);
  trial.measure('other replicas', rightAfter(3), web);
  for (const style of ['sending', 'waiting']) {
    const flows = doomed.filter((flow) => flow.style === style);
    trial.measure(`a ${style} connection`, resetWithin(15), flows);
  }
  trial.measure('a keep-alive client', longestWait(15), [keepAlive]);
  trial.measure('connections to other pods', noneFails, spared);
  trial.measure('the only replica', rightAfter(20), single);

  const plugIn = () => {
    victim.namespace.connect(true);
    return cluster.boot(victim);
  };
  await trial.withNotifications(() => measureReturn(trial, [...web, ...single], plugIn));
}

/** Traefik runs beside the cluster's own Ingress controller, on the node that the clients use. */
async function powerCutBehindTraefik(trial: Trial): Promise<void> {
  const { api, cluster, victim, entry } = trial;
  const port = 8000;
  await trial.prepare('web');
  trial.scope.teardown(await deployBehindTraefik(api, cluster));
  const traefik = await startTraefik(entry, port);
  trial.scope.teardown(() => traefik.stop());
  const through = (app: Target['app']) =>
    flowTo({ app, path: 'Ingress', host: entry.namespace.address, port }, 'new', 100);
  const flows = { 'a Deployment': through('web'), 'a StatefulSet': through('stateful') };
  const all = Object.values(flows);
  await trial.start(all);
  for (const flow of all)
    await waitUntil(`Traefik sends requests for ${flow.app} to the victim`, () =>
      trial.samplesOf(flow).some(({ node }) => node === victim.name),
    );

  trial.faultAt = await pullPlug(victim);
  await trial.watchUntilCalm(all);
  for (const [title, flow] of Object.entries(flows)) trial.measure(title, rightAfter(5), [flow]);

  await trial.withNotifications(() =>
    measureReturn(trial, all, async () => {
      victim.namespace.connect(true);
      await cluster.boot(victim);
      await settledPods(api, 'stateful', cluster.nodes.length);
    }),
  );
}

async function brokenPodNetwork(trial: Trial): Promise<void> {
  const web = newConnections(await trial.prepare('web'));
  await trial.start(web);

  const mend = breakPodNetwork(trial.cluster.wires, [trial.victim, trial.entry]);
  trial.faultAt = Date.now();
  await trial.watchUntilCalm(web, 60_000);
  trial.measure('other replicas', rightAfter(5), web);
  await trial.withNotifications(mend);
}

async function silentDaemon(trial: Trial, signal: 'SIGTERM' | 'SIGSTOP'): Promise<void> {
  const { cluster, victim } = trial;
  const web = newConnections(await trial.prepare('web'), 200);
  const single = newConnections(await trial.prepare('single'), 200);
  await trial.start([...web, ...single]);

  const pid = cluster.daemonPid(victim);
  process.kill(pid, signal);
  const hasMoved = (flow: Flow) => trial.samplesOf(flow).some(({ node }) => node && node !== victim.name);
  const isReplaced = await trial.watchUntil(() => single.every(hasMoved));
  const replacement = isReplaced ? within(Date.now() - trial.faultAt, Infinity) : notYet(trial.faultAt);
  await trial.watchUntilCalm(single);
  trial.measure('other replicas', noneFails, web);
  trial.measure('the only replica', noneFails, single);
  trial.rows.push({ title: 'its replacement', goal: 'answers', cells: { 'node port': replacement } });

  const resume = () => (signal === 'SIGSTOP' ? process.kill(pid, 'SIGCONT') : cluster.startDaemon(victim));
  await trial.withNotifications(() => measureReturn(trial, [...web, ...single], resume));
}

async function drain(trial: Trial): Promise<void> {
  const { api, cluster, victim, entry } = trial;
  const web = newConnections(await trial.prepare('web'), 50);
  const single = newConnections(await trial.prepare('single'), 50);
  await trial.start([...web, ...single]);

  await cluster.drain(victim, entry).catch((error: Error) => {
    log(error.message);
    trial.rows.push({
      title: 'the command',
      goal: 'succeeds',
      cells: { 'node port': { text: 'fails', isMet: false } },
    });
  });
  await trial.watchUntilCalm([...web, ...single]);
  trial.measure('other replicas', noneFails, web);
  trial.measure('the only replica', noneFails, single);

  const uncordon = () => api.patch(nodes, { name: victim.name }, { spec: { unschedulable: null } }, { type: 'merge' });
  await measureReturn(trial, web, uncordon);
}

async function rollingUpdate(trial: Trial): Promise<void> {
  const web = newConnections(await trial.prepare('web'), 20);
  await trial.start(web);

  for (const update of ['1', '2']) {
    await patchDeployment(trial.api, 'web', { template: { metadata: { annotations: { update } } } });
    await waitUntil('the update is complete', async () =>
      (await podsOf(trial.api, 'web')).every(
        (pod) => isServing(pod) && pod.metadata.annotations?.['update'] === update,
      ),
    );
  }
  await trial.watchUntilCalm(web);
  trial.measure('new connections', noneFails, web);
}

/** The victim runs on without its cable. Meanwhile only one node takes pods, and gets both replicas of a Deployment. */
async function partition(trial: Trial): Promise<void> {
  const { api, cluster, victim, entry } = trial;
  const web = newConnections(await trial.prepare('web'), 200);
  const single = newConnections(await trial.prepare('single'), 200);
  await scheduleOnlyTo(api, cluster, entry);
  await patchDeployment(api, 'single', { replicas: 2 });
  await settledPods(api, 'single', 2);
  await trial.start([...web, ...single]);

  victim.namespace.connect(false);
  await delay(30_000);
  await trial.watchUntilCalm(web);
  trial.measure('other replicas', rightAfter(3), web);
  await trial.withNotifications(() => endPartition(trial, web, single));
}

async function endPartition(trial: Trial, web: readonly Flow[], single: readonly Flow[]): Promise<void> {
  const { api, cluster, victim } = trial;
  await scheduleOnlyTo(api, cluster, undefined);
  await measureReturn(trial, [...web, ...single], () => victim.namespace.connect(true));

  const isSpread = await trial.watchUntil(async () => {
    const [first, second] = await settledPods(api, 'single', 2);
    return first!.spec?.nodeName !== second!.spec?.nodeName;
  }, 180_000);
  const spreading = isSpread ? within(Date.now() - trial.faultAt, Infinity) : notYet(trial.faultAt);
  trial.rows.push({ title: 'two replicas', goal: 'on two nodes again', cells: { 'node port': spreading } });
  await trial.watchUntilCalm(single);
  trial.measure('until then', noneFails, single);
  await patchDeployment(api, 'single', { replicas: 1 });
}

/** A trial that runs `once` gets one victim, and the others get a victim of each role. */
export const trials: readonly { name: string; once?: boolean; run(trial: Trial): Promise<void> }[] = [
  { name: 'power cut', run: powerCut },
  { name: 'pod network', run: brokenPodNetwork },
  { name: 'rolling update', run: rollingUpdate, once: true },
  { name: 'drain', run: drain },
  { name: 'daemon hangs', run: (trial) => silentDaemon(trial, 'SIGSTOP') },
  { name: 'daemon stops', run: (trial) => silentDaemon(trial, 'SIGTERM'), once: true },
  { name: 'partition', run: partition, once: true },
  { name: 'Traefik', run: powerCutBehindTraefik },
];
