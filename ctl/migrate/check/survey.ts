import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod, PodTemplateSpec } from '../../../daemon/apimachinery/types/core-v1.ts';
import { cronjobs, daemonsets, deployments, statefulsets } from '../../../daemon/apimachinery/types/resources.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import { type Fates, fatesOf } from '../fates.ts';
import type { Survey, Workload } from './finding.ts';

export const isFinished = ({ status }: Pod): boolean => ['Succeeded', 'Failed'].includes(status?.phase ?? '');

export const isUsersStaticPod = ({ metadata: { annotations, labels } }: Pod): boolean =>
  annotations?.['kubernetes.io/config.mirror'] !== undefined && labels?.['tier'] !== 'control-plane';

function workloadsOf({ objects }: Fates, moving: Survey['moving']): Workload[] {
  const byUid = new Map(objects.map(({ object }) => [object.metadata?.uid, object]));
  const topmost = (object: KubernetesObject, depth = 0): KubernetesObject => {
    const controller = depth < 4 ? byUid.get(controllerOf(object)?.uid ?? '') : undefined;
    return controller === undefined ? object : topmost(controller, depth + 1);
  };
  const pods = objects
    .filter(({ type, fate }) => type.group === '' && type.kind === 'Pod' && fate.is !== 'replaced')
    .map(({ object }) => object as Pod)
    .filter((pod) => !isFinished(pod));
  const templates: (readonly [KubernetesObject, PodTemplateSpec | undefined])[] = [
    ...[...objectsOf(moving, deployments), ...objectsOf(moving, statefulsets), ...objectsOf(moving, daemonsets)].map(
      (object) => [object, object.spec?.template] as const,
    ),
    ...objectsOf(moving, cronjobs).map((object) => [object, object.spec?.jobTemplate.spec?.template] as const),
    ...pods.map((pod) => [pod, pod] as const),
  ];
  return templates.flatMap(([object, template]) =>
    template?.spec ? [{ object: topmost(object), spec: template.spec }] : [],
  );
}

export function surveyOf(exported: ClusterExport): Survey {
  const fates = fatesOf(exported);
  const moves = new Set(fates.objects.filter(({ fate }) => fate.is === 'moves').map(({ object }) => object));
  const resources = exported.resources
    .map(({ type, objects }) => ({ type, objects: objects.filter((object) => moves.has(object)) }))
    .filter(({ objects }) => objects.length > 0);
  return { exported, fates, moving: { resources }, workloads: workloadsOf(fates, { resources }) };
}
