// The findings of `migrate check`, as data.

import { resourceName } from '../../../daemon/client/resource-path.ts';
import type { ReadCluster } from '../export/read-cluster.ts';
import type { ClusterSettings, Source } from '../export-file.ts';
import type { Fates } from '../fates.ts';
import { ownPartsOf } from '../own-parts.ts';
import { oldVolumesOf } from '../volumes/old-volumes.ts';
import { clusterRules } from './cluster-rules.ts';
import { editRules } from './edit-rules.ts';
import { describeObject, type Finding, type Survey } from './finding.ts';
import { helmRules } from './helm-rules.ts';
import { k3sOptionRules } from './k3s-option-rules.ts';
import { nodePlanOf, type PlanStep } from './node-plan.ts';
import { scrapeRules } from './scrape-rules.ts';
import { storageRules } from './storage-rules.ts';
import { surveyOf } from './survey.ts';
import { workloadRules } from './workload-rules.ts';

export interface Report {
  readonly source: Source;
  readonly settings: ClusterSettings;
  /** Numbers of objects, by resource. */
  readonly moves: Readonly<Record<string, number>>;
  /** The local volumes whose files are copied. */
  readonly copied: readonly string[];
  readonly replaced: readonly { readonly name: string; readonly by: string; readonly objects: readonly string[] }[];
  /** The objects because of which the import chooses the real Traefik. */
  readonly needingTraefik: readonly string[];
  /** The built-in parts that will be off, and the object that takes the place of each. */
  readonly ownParts: readonly { readonly part: string; readonly object: string }[];
  readonly findings: readonly Finding[];
  readonly plan: readonly PlanStep[];
}

function replacedOf({ objects }: Fates): Report['replaced'] {
  const parts = new Map<string, { name: string; by: string; objects: string[] }>();
  for (const { object, fate } of objects) {
    if (fate.is !== 'replaced') continue;
    const { name, by } = fate.part;
    parts.getOrInsertComputed(name, () => ({ name, by, objects: [] })).objects.push(describeObject(object));
  }
  return [...parts.values()].sort((a, b) => a.name.localeCompare(b.name));
}

const rules = [
  ...clusterRules,
  ...editRules,
  ...helmRules,
  ...k3sOptionRules,
  ...scrapeRules,
  ...storageRules,
  ...workloadRules,
];
const hasSubjects = ({ subjects }: Finding): boolean => subjects.length > 0;

export const findingsOf = (survey: Survey): Finding[] =>
  rules.map(({ find, ...finding }) => ({ ...finding, subjects: [...new Set(find(survey))] })).filter(hasSubjects);

export function reportOf({ exported, unread }: ReadCluster, ofHost: readonly Finding[] = []): Report {
  const survey = surveyOf(exported);
  const unreadable: Finding = {
    id: 'unreadable',
    severity: 'fails',
    what: 'These could not be read from the old cluster',
    wayOut: 'repair or delete them, or export with --skip-unreadable',
    subjects: unread.map(({ name, cause }) => `${name}: ${cause}`),
  };
  return {
    source: exported.source,
    settings: exported.settings,
    moves: Object.fromEntries(survey.moving.resources.map(({ type, objects }) => [resourceName(type), objects.length])),
    copied: oldVolumesOf(exported).copied.map(({ from }) => `${from.node}:${from.path}`),
    replaced: replacedOf(survey.fates),
    needingTraefik: survey.fates.needingTraefik.map(describeObject),
    ownParts: ownPartsOf(survey.fates).map(({ part, object }) => ({ part, object: describeObject(object) })),
    findings: [unreadable, ...findingsOf(survey), ...ofHost].filter(hasSubjects),
    plan: nodePlanOf(exported),
  };
}
