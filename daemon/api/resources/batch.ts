import { cronjobs, jobs } from '../../apimachinery/types/resources.ts';
import { defaultCronJob, defaultJob } from './defaults/workloads.ts';
import { defineResource } from './define-resource.ts';
import { generateJobSelector } from './job-strategy.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { jobFields } from './selectable-fields.ts';
import { keepSpec, keepStatus, separateStatus } from './status-separation.ts';

/** The group batch, v1. */
export const batchRows: readonly ResourceDescriptor[] = [
  defineResource(cronjobs, {
    shortNames: ['cj'],
    categories: ['all'],
    hasGeneration: true,
    defaults: defaultCronJob,
    ...separateStatus({ initialStatus: () => ({}) }),
  }),
  defineResource(jobs, {
    categories: ['all'],
    hasGeneration: true,
    orphansByDefault: {
      warning:
        'child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning',
    },
    defaults: defaultJob,
    selectableFields: jobFields,
    prepareForCreate: (job) => {
      job.status = {};
      generateJobSelector(job);
    },
    prepareForUpdate: keepStatus,
    statusStrategy: { prepareForUpdate: keepSpec },
  }),
];
