// One power cut of `npm run rig -- failover`, judged by the order of events.
import t from 'tap';
import { endpointslices } from '../../../daemon/apimachinery/types/resources.ts';
import { Testbed } from '../../bench/common/testbed.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { deploy, isServing, patchDeployment, podsOf } from '../../rigs/failover/application.ts';
import { startBalsa } from '../../rigs/failover/balsa.ts';
import { pullPlug, timeoutMs, waitUntil } from '../../rigs/failover/cluster.ts';
import { type Flow, flowTo, isBad, keptFlows } from '../../rigs/failover/traffic.ts';
import { Trial } from '../../rigs/failover/trial.ts';
import { Random } from '../../rigs/simulation/random.ts';

if (inPrivateNetwork(t, import.meta.url))
  t.test("clients get over a node's power cut before Kubernetes' timers act", async (t) => {
    const testbed = new Testbed(t);
    const nodes = ['server', 'witness', 'victim'].map((name) => testbed.host(name));
    const cluster = await startBalsa(testbed, nodes, 1);
    const trial = new Trial(t, cluster, nodes[2]!, new Random(1), timeoutMs);
    await deploy(trial.api, cluster);
    // Such pods are not replaced early, so only steering can take the traffic away from the dead one.
    await patchDeployment(trial.api, 'web', { strategy: { type: 'Recreate', rollingUpdate: null } });

    const targets = await trial.prepare('web');
    const web = targets.map((target) => flowTo(target, 'new', 100));
    const single = (await trial.prepare('single')).map((target) => flowTo(target, 'new', 300));
    const kept = targets
      .filter(({ path }) => path !== 'pool address')
      .flatMap((target) => keptFlows(target, nodes, 1000, 2 * timeoutMs));
    await trial.start([...web, ...single, ...kept]);
    trial.faultAt = await pullPlug(trial.victim);

    // Unsteered, each third request fails or is retried. That shows 5 s later, so the 60 newest do not count.
    const isSteered = (flow: Flow) => {
      const decided = trial
        .samplesOf(flow)
        .sort((a, b) => a.began - b.began)
        .slice(-100, -60);
      return decided.length === 40 && !decided.some(isBad);
    };
    const unsteered = () => web.filter((flow) => !isSteered(flow)).map(({ name }) => name);
    const reset = () => kept.filter((flow) => trial.samplesOf(flow).some(({ error }) => error)).map(({ name }) => name);
    const doomed = kept.filter(({ node }) => node === 'victim').map(({ name }) => name);
    const isDeadPodReady = async () => (await podsOf(trial.api, 'web')).every(isServing);
    await waitUntil(
      'the clients have recovered, or the node is NotReady',
      async () => (unsteered().length === 0 && reset().length >= doomed.length) || !(await isDeadPodReady()),
    );
    t.same(unsteered(), [], 'new connections go to the other replicas');
    t.same(reset(), doomed, 'the connections to the dead pod are reset, and no others');
    t.ok(await isDeadPodReady(), 'the dead pod still counts as Ready');
    const { items } = await trial.api.list(endpointslices, { labelSelector: 'kubernetes.io/service-name=web' });
    const ready = items.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions?.ready);
    t.same(ready.map(({ nodeName }) => nodeName).sort(), ['server', 'witness'], 'other proxies learn of it too');
    if (!t.passing()) return;

    // This wait ends before the pod's default toleration does.
    const hasMoved = () => single.every((flow) => trial.samplesOf(flow).some(({ node }) => node && node !== 'victim'));
    t.ok(await trial.watchUntil(hasMoved), 'the only replica answers from another node');
  });
