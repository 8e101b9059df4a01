import { containersOf, statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { configmaps, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { withUsedVolumes } from '../../../daemon/kubelet/pods/used-volumes.ts';
import { type Cause, rated } from '../explanation.ts';
import type { ReadOptions } from '../facts.ts';
import { didYouMean, inOtherNamespaces, namesOf } from '../near-miss.ts';
import { keysOf, type Source } from '../settings/settings.ts';
import type { Walk } from '../walk.ts';
import { commandFor, editCommand, some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';

const kinds = {
  ConfigMap: { resource: configmaps, id: 'MissingConfigMap', create: 'kubectl create configmap' },
  Secret: { resource: secrets, id: 'MissingSecret', create: 'kubectl create secret generic' },
} as const;

interface SourceReference {
  readonly name?: string | undefined;
  readonly optional?: boolean;
  readonly key?: string;
  readonly items?: readonly { readonly key: string }[];
}

type Reference = readonly [kind: keyof typeof kinds, source: SourceReference | undefined, user: string];

/** The references of containers that have yet to start. A running container does not notice that its source is gone. */
function* neededBy(pod: Pod): Generator<Reference> {
  const started = new Set(
    statusesOf(pod)
      .filter(({ state }) => !state?.waiting)
      .map(({ name }) => name),
  );
  for (const { name, env = [], envFrom = [] } of containersOf(pod)) {
    if (started.has(name)) continue;
    for (const { configMapRef, secretRef } of envFrom) {
      yield ['ConfigMap', configMapRef, `the envFrom of container ${name}`];
      yield ['Secret', secretRef, `the envFrom of container ${name}`];
    }
    for (const { name: variable, valueFrom } of env) {
      yield ['ConfigMap', valueFrom?.configMapKeyRef, `variable ${variable} of container ${name}`];
      yield ['Secret', valueFrom?.secretKeyRef, `variable ${variable} of container ${name}`];
    }
  }
  if (started.size > 0 || pod.status?.phase !== 'Pending') return;
  for (const { name, configMap, secret, projected } of withUsedVolumes(pod).spec.volumes ?? []) {
    // The cluster's own volume: its ConfigMap follows a new namespace at once.
    if (name.startsWith('kube-api-access-')) continue;
    yield ['ConfigMap', configMap, `volume ${name}`];
    yield ['Secret', secret && { ...secret, name: secret.secretName }, `volume ${name}`];
    for (const source of projected?.sources ?? []) {
      yield ['ConfigMap', source.configMap, `volume ${name}`];
      yield ['Secret', source.secret, `volume ${name}`];
    }
  }
}

/** ConfigMaps, Secrets and keys that a pod needs and that do not exist. */
export function checkReferences(pod: Pod, walk: Walk, options?: ReadOptions): Cause[] {
  const { facts } = walk;
  const { namespace } = pod.metadata;
  return [...neededBy(pod)].flatMap(([kind, source, user]): Cause | Cause[] => {
    if (!source?.name || source.optional) return [];
    const { resource, id, create } = kinds[kind];
    const keys = source.key === undefined ? (source.items ?? []).map(({ key }) => key) : [source.key];
    const object = facts.get(resource as Resource<Source>, namespace, source.name, options);
    if (object === undefined) return [];
    if (object === null) {
      // A list of Secrets would fetch all their values.
      const hint = kind === 'Secret' ? '' : didYouMean(source.name, namesOf(facts, resource, namespace));
      const literals = (keys.length > 0 ? keys : ['KEY']).map((key) => `--from-literal=${key}=VALUE`);
      return {
        ...rated(id),
        summary: `${kind} ${source.name} does not exist${hint}`,
        missing: { kind, name: source.name },
        evidence: [`${user} needs it`, ...inOtherNamespaces(facts, resource, source.name)],
        ...(hint
          ? changeTemplate(pod, walk, 'correct the name')
          : { next: `create it with your values, as in ${commandFor(pod, create, source.name, ...literals)}` }),
      };
    }
    const present = keysOf(object);
    return keys
      .filter((key) => !present.includes(key))
      .map((key) => ({
        ...rated('MissingKey'),
        summary: `${kind} ${source.name} has no key ${key}${didYouMean(key, present)}`,
        evidence: [`${user} needs it`, `its keys: ${some(present, 8) || 'none'}`],
        next: 'correct the reference, or add the key',
        command: editCommand(object),
      }));
  });
}
