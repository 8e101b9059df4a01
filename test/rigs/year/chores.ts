// The chores, and their order for a seed. Each uses only kubectl, the guide's commands, and the plugs of the machines.
import { setTimeout as delay } from 'node:timers/promises';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { pushImage } from '../../harness/applications/registry.ts';
import { dropPackets } from '../failover/network-faults.ts';
import type { Random } from '../simulation/random.ts';
import type { Chore, Draw, Setting } from './chore.ts';
import { deleteClaim, deleteNamespace, mistypeTag, restoreWrongBackup, uninstallRelease } from './mistakes.ts';
import type { Host } from './site.ts';
import type { Stack } from './stack.ts';
import { awaitRollout, drawTag, running, setImage, withClaims, workloadOf } from './workloads.ts';

const scalable = running.filter(({ kind }) => kind !== 'DaemonSet');

const deletePod: Draw = (random) => {
  const { name } = random.pick(running);
  return {
    title: `delete a pod of ${name}`,
    async run(stack) {
      const pod = (await stack.pods()).find(({ metadata }) => metadata.namespace === name)!;
      await stack.site.kubectl(`delete pod ${pod.metadata.name} --namespace=${name}`);
    },
  };
};

const restart: Draw = (random) => {
  const application = random.pick(running);
  return {
    title: `restart ${application.name}`,
    async run(stack) {
      await stack.site.kubectl(`rollout restart ${workloadOf(application)}`);
      await awaitRollout(stack, application);
    },
  };
};

const newImage: Draw = (random) => {
  const [application, tag] = [random.pick(running), drawTag(random)];
  return {
    title: `a new image for ${application.name}`,
    prepare: () => pushImage(application.image, tag),
    async run(stack) {
      await setImage(stack, application, tag);
      await awaitRollout(stack, application);
    },
  };
};

const badRelease: Draw = (random) => {
  const [application, tag] = [random.pick(running), drawTag(random)];
  const { name, image, kind } = application;
  const isMissing = random.chance(0.5);
  const seconds = random.pick([20, 40, 190]);
  return {
    title: `a release of ${name} that ${isMissing ? 'does not exist' : 'crashes'}, undone after ${seconds} s`,
    mayNotify: true,
    prepare: async () => (isMissing ? undefined : pushImage({ ...image, entrypoint: 'echo a bug; exit 1' }, tag)),
    async run(stack) {
      await setImage(stack, application, tag);
      await delay(seconds * 1000);
      await stack.site.kubectl(`rollout undo ${workloadOf(application)}`);
      // A StatefulSet waits for its broken pod for ever.
      if (kind === 'StatefulSet')
        await stack.site.kubectl(`delete pod ${name}-0 --namespace=${name} --ignore-not-found`);
      await awaitRollout(stack, application);
    },
  };
};

const park: Draw = (random) => {
  const application = random.pick(scalable);
  const { replicas = 1 } = (application.spec ?? {}) as { replicas?: number };
  const seconds = random.pick([15, 30, 110]);
  return {
    title: `park ${application.name} for ${seconds} s`,
    parks: application.name,
    async run({ site }) {
      await site.kubectl(`scale ${workloadOf(application)} --replicas=0`);
      await delay(seconds * 1000);
      await site.kubectl(`scale ${workloadOf(application)} --replicas=${replicas}`);
    },
  };
};

const nightlyDump: Draw = (random) => {
  const job = `dump-${random.below(1_000_000)} --namespace=dump`;
  return {
    title: 'the nightly dump',
    async run({ site }) {
      await site.kubectl(`create job ${job} --from=cronjob/dump`);
      await site.kubectl(`wait job/${job} --for=condition=Complete --timeout=5m`);
    },
  };
};

const rebootNodes: Draw = (random, { hostCount }) => {
  const drains = hostCount > 1 && random.chance(0.7);
  return {
    title: `${drains ? 'drain and ' : ''}reboot each node`,
    async run(stack) {
      const { cluster, site } = stack;
      for (const host of site.hosts) {
        if (drains) await cluster.drain(host);
        site.note(`reboot ${host.name}`);
        await host.reboot();
        await stack.awaitNodes();
        if (drains) await eventuallySucceeds('uncordon', () => cluster.uncordon(host), 180_000, 2000);
        await stack.settle();
      }
    },
  };
};

const dropNetwork: Draw = (random, { hostCount }) => {
  const hostIndex = random.below(hostCount);
  const seconds = random.between(5, 60);
  const way = hostCount > 1 ? random.pick(['link', 'link', 'outgoing packets', 'incoming packets']) : 'link';

  /** Returns the function that ends the fault. A one-way fault is between the nodes only. */
  function begin({ site }: Stack, host: Host): () => void {
    const others = site.hosts.filter((other) => other !== host);
    if (way === 'outgoing packets') return dropPackets(site.wires, [host], others);
    if (way === 'incoming packets') return dropPackets(site.wires, others, [host]);
    host.namespace.connect(false);
    return () => host.namespace.connect(true);
  }

  return {
    title: `drop the ${way} of host ${hostIndex + 1} for ${seconds} s`,
    hostIndex,
    dropMs: seconds * 1000,
    async run(stack) {
      const mend = begin(stack, stack.site.hosts[hostIndex]!);
      await delay(seconds * 1000);
      mend();
      // A cluster may still act on an outage that is over.
      await delay(12_000);
    },
  };
};

const cutPower: Draw = (random, { hostCount }) => {
  const delays = Array.from({ length: hostCount }, () => random.between(1, 20));
  return {
    title: `a power cut, with the machines back after ${delays.join(', ')} s`,
    mayNotify: true,
    async run({ site }) {
      await Promise.all(site.hosts.map((host) => host.cutPower()));
      await Promise.all(site.hosts.map((host, index) => delay(delays[index]! * 1000).then(() => host.powerOn())));
    },
  };
};

const fillDisk: Draw = (random, { hostCount, isShort }) => {
  const hostIndex = random.below(hostCount);
  const percent = isShort ? 80 : random.pick([80, 93, 100]);
  // Like a log that grows, the file takes the free room in ten steps.
  const fill = `set -- $(df --block-size=1 --output=size,avail /var/lib | tail -n 1)
    room=$(($2 - $1 * ${100 - percent} / 100))
    for step in $(seq 10); do fallocate --length $((room * step / 10)) /var/filler || true; sleep 3; done`;
  return {
    title: `fill the disk of host ${hostIndex + 1} to ${percent}%`,
    hostIndex,
    mayNotify: true,
    async run({ site }) {
      const host = site.hosts[hostIndex]!;
      await site.type(host, fill);
      await delay(60_000);
      await site.type(host, 'rm /var/filler');
    },
  };
};

/** After restarts of the API, client-go waits for up to a minute, so Traefik would miss the next chore on Balsa alone. */
const awaitWatchers = () => delay(60_000, undefined);

const upgrade: Draw = () => ({
  title: 'upgrade Balsa',
  goesUnnoticed: true,
  runOnBalsa: ({ cluster }) => cluster.upgrade().then(awaitWatchers),
});

const nightlyBackup: Draw = () => ({
  title: 'the nightly backup',
  goesUnnoticed: true,
  runOnBalsa: ({ cluster }) => cluster.balsactl('volume backup --all').then(() => undefined),
});

const restore: Draw = (random) => {
  const { name } = random.pick(withClaims);
  return {
    title: `restore the volume of ${name}`,
    async runOnBalsa({ cluster }) {
      const since = Date.now();
      await cluster.balsactl(`volume backup data --namespace ${name}`);
      await delay(3000);
      await cluster.balsactl(`volume restore data --namespace ${name} --yes`);
      return { applications: [name], since };
    },
  };
};

const replaceMachine: Draw = (random, { hostCount, serverCount }) => {
  const hostIndex = random.below(hostCount);
  return {
    title: `replace host ${hostIndex + 1}, which has died`,
    mayNotify: true,
    silencesCluster: serverCount === 1 && hostIndex === 0,
    async runOnBalsa(stack) {
      const { cluster, site } = stack;
      const dead = site.hosts[hostIndex]!;
      const victims = (await stack.pods()).filter(({ spec }) => spec?.nodeName === dead.name);
      const since = Date.now();
      await cluster.balsactl('volume backup --all');
      await site.discard(dead);
      await cluster.replace(dead, await site.addHost(hostIndex));
      if (site.servers.length === 1 && hostIndex === 0) await awaitWatchers();

      const restored = withClaims.filter(({ name }) => victims.some(({ metadata }) => metadata.namespace === name));
      return cluster.replicatesVolumes ? undefined : { applications: restored.map(({ name }) => name), since };
    },
  };
};

/** The clocks jump, as after a long suspend. The user then renews the kubeconfig, as the guide says. */
const advanceCalendar = (days: number): Chore => ({
  title: `advance the calendar by ${days} days`,
  async runOnBalsa({ cluster, site }) {
    await site.advanceCalendar(days);
    await delay(100_000);
    await cluster.workOn(site.servers[0]!);
    return undefined;
  },
});

/** How often each chore is drawn, relative to the others. */
const weights: readonly (readonly [Draw, number])[] = [
  [deletePod, 8],
  [restart, 6],
  [newImage, 8],
  [badRelease, 2],
  [park, 2],
  [nightlyDump, 2],
  [nightlyBackup, 2],
  [rebootNodes, 3],
  [dropNetwork, 4],
  [cutPower, 2],
  [fillDisk, 1],
  [upgrade, 1],
  [restore, 2],
  [replaceMachine, 1],
  [mistypeTag, 2],
  [deleteClaim, 1],
  [deleteNamespace, 1],
  [uninstallRelease, 1],
  [restoreWrongBackup, 1],
];

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}

/** Returns one chore of each kind, and then further ones by their weights. The calendar's steps add up to a year. */
export function drawChores(random: Random, setting: Setting, count = weights.length): Chore[] {
  const kinds = weights.map(([draw]) => draw);
  const later = shuffled(random, setting.beginsWithUpgrade ? kinds.filter((draw) => draw !== upgrade) : kinds);
  const draws = setting.beginsWithUpgrade ? [upgrade, ...later] : later;
  const deck = weights.flatMap(([draw, weight]) => Array<Draw>(weight).fill(draw));
  while (draws.length < count) draws.push(...shuffled(random, deck));
  const chores = draws.slice(0, count).map((draw) => draw(random, setting));

  const steps = setting.hasOwnKernels ? Math.min(12, Math.ceil(count / 5)) : 0;
  for (let step = steps; step > 0; step--)
    chores.splice(Math.ceil((count * step) / (steps + 1)), 0, advanceCalendar(Math.ceil(365 / steps)));
  return chores;
}
