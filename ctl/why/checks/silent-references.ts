/** References that lead nowhere, although the pod starts and no event says so. */
import { matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import { containersOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { StatefulSet } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { type Cause, rated } from '../explanation.ts';
import { createCommand } from '../remedies.ts';
import { filesOf } from '../settings/settings.ts';
import type { Check } from '../walk.ts';
import { some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';

export const checkServiceName: Check<StatefulSet> = (set, { facts }) => {
  const { serviceName: name, template, selector } = set.spec ?? {};
  const service = name ? facts.get(services, set.metadata.namespace, name, { optional: true }) : undefined;
  if (service === undefined || (service && matchLabels(service.spec.selector).matches(template?.metadata?.labels)))
    return undefined;
  const found = rated('MissingService/ofStatefulSet');
  const effect = `so names such as ${set.metadata.name}-0.${name} do not resolve`;
  if (service !== null)
    return {
      ...found,
      summary: `the Service of its serviceName does not select its pods, ${effect}`,
      next: `set the selector of Service ${name} to labels of these pods`,
    };
  const spec = { clusterIP: 'None', selector: selector?.matchLabels ?? template?.metadata?.labels };
  return {
    ...found,
    missing: { kind: 'Service', name: name ?? '' },
    summary: `its serviceName ${name} names no Service, ${effect}`,
    next: 'pods get names only under that Service, and serviceName cannot be changed; create it',
    command: createCommand(set, { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec }),
  };
};

export const checkSubPaths: Check<Pod> = (pod, walk) =>
  containersOf(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .flatMap(({ name, mountPath, subPath = '' }): Cause[] => {
      const volume = pod.spec.volumes?.find((one) => one.name === name);
      const parts = subPath.split('/').filter((part) => part !== '' && part !== '.');
      const declared = volume?.configMap ?? volume?.secret;
      if (!volume || !declared || declared.optional || parts.length === 0) return [];
      const files = filesOf(pod, volume, walk.facts)?.map((file) => file.name);
      // A missing ConfigMap or Secret has no files, and a check of its own.
      if (!files?.length || files.some((file) => `${file}/`.startsWith(`${parts.join('/')}/`))) return [];
      const source = volume?.configMap ? `ConfigMap ${volume.configMap.name}` : `Secret ${volume?.secret?.secretName}`;
      const summary = `volume ${name} (${source}) has no file ${subPath}, so its subPath mounts an empty directory at ${mountPath}`;
      const next = `remove subPath, or set it to one of the volume's files: ${some(files, 8)}`;
      return [{ ...rated('MissingKey/ofSubPath'), summary, ...changeTemplate(pod, walk, next) }];
    });
