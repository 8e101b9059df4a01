import { createHash } from 'node:crypto';
import { isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import { podTemplate } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { JobSpec } from '../../../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { jobs, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from '../cluster.ts';
import { type Scenario, type Scenarios, seeds } from '../scenario.ts';

type JobFields = Partial<JobSpec> & { image?: string; restartPolicy?: string };

async function createJobs(cluster: ScenarioCluster, all: Record<string, JobFields>): Promise<void> {
  for (const [name, { image, restartPolicy = 'Never', ...spec }] of Object.entries(all))
    await cluster.create(jobs, {
      metadata: { name },
      spec: { ...spec, template: podTemplate(name, { image, restartPolicy }) },
    });
}

/** For an Indexed Job, in the order of the indexes. */
const activePods = async (cluster: ScenarioCluster, job: string): Promise<Pod[]> =>
  (await cluster.pods(`job-name=${job}`)).filter(isPodActive);
const firstPod = async (cluster: ScenarioCluster, job: string): Promise<string> =>
  (await activePods(cluster, job))[0]!.metadata.name!;

async function exit(cluster: ScenarioCluster, codes: Record<string, number>): Promise<void> {
  for (const [job, code] of Object.entries(codes))
    await cluster.kubelets.report((await activePods(cluster, job))[0]!, code);
}

const indexed = (completions: number, parallelism = completions): JobFields => ({
  completionMode: 'Indexed',
  completions,
  parallelism,
});
const onExit = (action: string, ...values: number[]): JobFields => ({
  podFailurePolicy: { rules: [{ action, onExitCodes: { operator: 'In', values } }] },
});
/** The labels that the API adds to every template. */
const ignore = /\.labels\..*(app|controller-uid|job-name)$/;

/** Random Jobs, and a random step for each in every round. A failure ends its Job or its index, so no back-off runs. */
const generated = (seed: number): Scenario => ({
  ignore,
  async run(cluster) {
    let draws = 0;
    const draw = (count: number): number => createHash('sha256').update(`${seed} ${draws++}`).digest()[0]! % count;
    const kinds: JobFields[] = [
      { parallelism: 2, backoffLimit: 0 },
      { completions: 3, parallelism: 2, backoffLimit: 0 },
      { ...indexed(4, 2), backoffLimitPerIndex: 0 },
      {
        ...indexed(5, 2),
        backoffLimitPerIndex: 0,
        maxFailedIndexes: 1,
        successPolicy: { rules: [{ succeededCount: 2 }] },
      },
    ];
    for (const [index, kind] of kinds.entries())
      await createJobs(cluster, {
        [`j${index}`]: { ...kind, podReplacementPolicy: draw(2) ? 'Failed' : 'TerminatingOrFailed' },
      });
    await cluster.settle('created');
    for (let round = 1; round <= 6; round++) {
      for (const index of kinds.keys()) {
        const name = `j${index}`;
        const active = await activePods(cluster, name);
        const [pod, step] = [active[draw(active.length)], draw(8)];
        const edit = (spec: JobFields) => cluster.patch(jobs, name, { spec });
        if (pod === undefined) await edit({ suspend: false, parallelism: 2 });
        else if (step === 0) await cluster.delete(pods, pod.metadata.name!);
        else if (step === 1) await edit({ suspend: true });
        else if (step < 4) await edit({ parallelism: step === 2 ? 0 : 3 });
        else await cluster.kubelets.report(pod, step === 4 ? 1 : 0);
      }
      await cluster.settle(`round ${round}`);
    }
  },
});

export const scenarios: Scenarios = {
  'Jobs end by their limits and policies': {
    ignore,
    async run(cluster) {
      await createJobs(cluster, {
        plain: { completions: 3, parallelism: 2, image: 'exit:0' },
        empty: { completions: 0 },
        idle: { completions: 0, suspend: true },
        external: { managedBy: 'example.com/queue' },
        pool: { parallelism: 2 },
        limit: { parallelism: 2, backoffLimit: 0 },
        fatal: { parallelism: 2, ...onExit('FailJob', 3) },
        index: { ...indexed(2), backoffLimitPerIndex: 3, ...onExit('FailIndex', 3) },
        most: { ...indexed(2), backoffLimitPerIndex: 0, maxFailedIndexes: 0 },
        leader: { ...indexed(2), successPolicy: { rules: [{ succeededIndexes: '0' }] } },
        deadline: { image: 'unready' },
        restarts: { restartPolicy: 'OnFailure', backoffLimit: 2 },
      });
      await cluster.settle('created');
      cluster.kubelets.holds = () => true;
      await exit(cluster, { pool: 0, limit: 1, fatal: 3, index: 3, most: 1, leader: 0 });
      await cluster.patch(jobs, 'deadline', { spec: { activeDeadlineSeconds: 1 } });
      const restarted = [{ op: 'add', path: '/status/containerStatuses/0/restartCount', value: 2 }];
      await cluster.patch(pods, await firstPod(cluster, 'restarts'), restarted, {
        type: 'json',
        subresource: 'status',
      });
      await cluster.settle('decided');
      cluster.kubelets.holds = () => false;
      await exit(cluster, { pool: 1, index: 0 });
      await cluster.settle('finished');
      for (const [name, ttlSecondsAfterFinished] of Object.entries({ plain: 0, limit: 1, pool: 3600, external: 0 }))
        await cluster.patch(jobs, name, { spec: { ttlSecondsAfterFinished } });
      await cluster.settle('expired');
    },
  },
  'stopping pods is no failure': {
    ignore,
    async run(cluster) {
      const edit = async (label: string, specs: Record<string, JobFields>): Promise<void> => {
        for (const [name, spec] of Object.entries(specs)) await cluster.patch(jobs, name, { spec });
        await cluster.settle(label);
      };
      await createJobs(cluster, {
        resumed: { parallelism: 2 },
        waits: { podReplacementPolicy: 'Failed' },
        elastic: indexed(3),
        narrow: indexed(3, 1),
        exclusive: { ...indexed(3, 2), podReplacementPolicy: 'Failed' },
      });
      await cluster.settle('created');
      cluster.kubelets.holds = () => true;
      await cluster.kubelets.report((await activePods(cluster, 'elastic'))[2]!, 0);
      await cluster.delete(pods, await firstPod(cluster, 'exclusive'));
      await edit('suspended', { resumed: { suspend: true }, waits: { suspend: true }, narrow: { parallelism: 2 } });
      await exit(cluster, { exclusive: 0 });
      await edit('resumed', {
        resumed: { suspend: false },
        waits: { suspend: false },
        narrow: { parallelism: 1 },
        elastic: indexed(1),
      });
      cluster.kubelets.holds = ({ metadata }) => metadata.name!.startsWith('exclusive');
      await edit('stopped', { elastic: indexed(3) });
    },
  },
  'failures back off': {
    ignore,
    known: [
      {
        line: /^waiting: (Job (index|reset) .status|Pod reset-\* .finalizers)/,
        why: 'During a back-off upstream counts no pod as active, so the API refuses its status while another pod is ready.',
      },
    ],
    async run(cluster) {
      await createJobs(cluster, {
        failed: {},
        deleted: {},
        ignored: { backoffLimit: 0, ...onExit('Ignore', 3) },
        index: { ...indexed(2), backoffLimitPerIndex: 1 },
        excused: { ...indexed(1), backoffLimitPerIndex: 0, ...onExit('Ignore', 3) },
        reset: { completions: 3, parallelism: 2 },
      });
      await cluster.settle('created');
      await exit(cluster, { failed: 1, ignored: 3, index: 1, excused: 3, reset: 1 });
      await cluster.delete(pods, await firstPod(cluster, 'deleted'));
      await cluster.settle('waiting', 3500);
      await cluster.sleep(7000);
      await cluster.settle('replaced');
      await exit(cluster, { failed: 1, index: 1, reset: 1 });
      await cluster.sleep(9000);
      await exit(cluster, { reset: 0 });
      await cluster.settle('waiting longer');
    },
  },
  'pods that leave a Job lose its finalizer': {
    ignore,
    async run(cluster) {
      await createJobs(cluster, { orphan: {}, background: {}, foreground: {}, relabeled: {} });
      const { spec } = podTemplate('stray');
      await cluster.create(pods, {
        metadata: { name: 'stray', finalizers: ['batch.kubernetes.io/job-tracking'] },
        spec: spec!,
      });
      await cluster.settle('created');
      for (const propagationPolicy of ['Orphan', 'Background', 'Foreground'] as const)
        await cluster.delete(jobs, propagationPolicy.toLowerCase(), { propagationPolicy });
      await cluster.patch(pods, await firstPod(cluster, 'relabeled'), { metadata: { labels: null } });
      await cluster.settle('left');
    },
  },
  ...Object.fromEntries(seeds(3).map((seed) => [`seed ${seed}`, generated(seed)])),
};
