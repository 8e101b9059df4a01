import { isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import { makeControllerReference } from '../../../../../daemon/apimachinery/owner-reference.ts';
import { podTemplate } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { formatTime } from '../../../../../daemon/apimachinery/time.ts';
import type { CronJobSpec } from '../../../../../daemon/apimachinery/types/batch-v1.ts';
import { cronjobs, jobs } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';

const specs: Record<string, Partial<CronJobSpec> & { image?: string }> = {
  allow: {},
  forbid: { concurrencyPolicy: 'Forbid' },
  replace: { concurrencyPolicy: 'Replace' },
  missing: { concurrencyPolicy: 'Forbid' },
  suspended: { suspend: true },
  late: { startingDeadlineSeconds: 15 * 60 },
  history: { image: 'exit:0', successfulJobsHistoryLimit: 1 },
  failures: { image: 'exit:1' },
  zoned: { timeZone: 'Asia/Tokyo', concurrencyPolicy: 'Replace' },
};

export const scenarios: Scenarios = {
  'concurrency, deadlines and history': {
    // Upstream reports its own Jobs as unexpected or missing while its caches lag.
    ignore:
      /^(Events of )?Pod |^Job zoned.*timestamp|CronJob (?!late).* UnexpectedJob|CronJob (?!missing).* MissingJob/,
    async run(cluster) {
      const start = Date.now();
      const ago = (minutes: number): Date => new Date(start - minutes * 60_000);
      const hourly = (minutesAgo: number): string => `${ago(minutesAgo).getUTCMinutes()} 0-12,12-23 * * *`;
      const all: typeof specs = { ...specs, never: { schedule: '0 0 30 2 *' }, behind: {} };
      for (const [name, { image, ...spec }] of Object.entries(all)) {
        const jobTemplate = {
          metadata: { labels: { from: name }, annotations: { note: 'kept' } },
          spec: { backoffLimit: 0, template: podTemplate(name, { image, restartPolicy: 'Never' }) },
        };
        await cluster.create(cronjobs, {
          metadata: { name },
          spec: { schedule: hourly(20), timeZone: 'UTC', jobTemplate, ...spec },
        });
        await cluster.patchStatus(cronjobs, name, {
          lastScheduleTime: formatTime(ago(name === 'behind' ? 10_000 : 200)),
        });
      }
      await cluster.settle('first time');
      const jobOf = async (name: string) =>
        (await cluster.client.list(jobs, { labelSelector: `from=${name}` })).items[0]!.metadata;
      cluster.note(
        'offset',
        (await jobOf('zoned')).annotations!['batch.kubernetes.io/cronjob-scheduled-timestamp']!.slice(19),
      );
      // A later minute that has passed too is due at once.
      for (const name of Object.keys(specs)) await cluster.patch(cronjobs, name, { spec: { schedule: hourly(10) } });
      await cluster.quiet();
      // Upstream would otherwise wait for the new schedule's next time.
      for (const name of Object.keys(specs))
        await cluster.patch(cronjobs, name, { metadata: { labels: { edited: 'yes' } } });
      await cluster.settle('second time');
      for (const pod of (await cluster.pods('app=forbid')).filter(isPodActive)) await cluster.kubelets.report(pod, 0);
      await cluster.delete(jobs, (await jobOf('missing')).name!, { propagationPolicy: 'Background' });
      await cluster.patch(cronjobs, 'suspended', { spec: { suspend: false } });
      await cluster.patch(cronjobs, 'history', { spec: { successfulJobsHistoryLimit: 0 } });
      await cluster.delete(cronjobs, 'allow');
      const late = await cluster.get(cronjobs, 'late');
      await cluster.create(jobs, {
        metadata: { name: 'manual', ownerReferences: [makeControllerReference(cronjobs, late)] },
        spec: late.spec.jobTemplate.spec!,
      });
      await cluster.settle('caught up');
    },
  },
};
