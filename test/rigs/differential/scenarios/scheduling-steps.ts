import { findCondition } from '../../../../daemon/apimachinery/conditions.ts';
import { keyOf } from '../../../../daemon/apimachinery/object-key.ts';
import { type PodFields, pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { Pod, PodAffinityTerm } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { namespaces, pods, priorityclasses, serviceaccounts } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from './cluster.ts';

/** Options of a scenario that is about the scheduler's decisions alone. */
export const decisions = {
  comparesScores: true,
  ignore: /^Pod \S+ \.(image|phase|labels|conditions\.Ready)|^Events .* Scheduled$|^(Events of )?(Node|Namespace) /,
};

/** A pod with the label `app`, which is its name up to the first dash. */
export const appPod = (name: string, fields: PodFields = {}, namespace = 'default'): Pod =>
  pod(name, fields, { namespace, labels: { app: name.split('-')[0]! } });

export const term = (app: string, topologyKey: string): PodAffinityTerm => ({
  topologyKey,
  labelSelector: { matchLabels: { app } },
});

export const near = (...terms: PodAffinityTerm[]): PodFields => ({
  affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } },
});

export const apart = (...terms: PodAffinityTerm[]): PodFields => ({
  affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } },
});

export const spread = (app: string, topologyKey: string, more: object = {}): PodFields => ({
  topologySpreadConstraints: [{ ...term(app, topologyKey), maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule', ...more }],
});

export async function addNamespace({ client }: ScenarioCluster, name: string): Promise<void> {
  await client.create(namespaces, { metadata: { name }, spec: {} });
  await client.create(serviceaccounts, { metadata: { namespace: name, name: 'default' } });
}

/** Creates the classes `p0`, `p1` and so on, whose values are their numbers. */
export async function addPriorities({ client }: ScenarioCluster, count = 10): Promise<void> {
  for (let value = 0; value < count; value++)
    await client.create(priorityclasses, { metadata: { name: `p${value}` }, value });
}

/** Creates each pod once the scheduler has decided on the one before, and notes the scores of its feasible nodes. */
export async function schedule(cluster: ScenarioCluster, ...wanted: Pod[]): Promise<void> {
  for (const one of wanted) {
    const name = one.metadata.name!;
    await cluster.create(pods, one);
    await cluster.until(`a decision on ${name}`, async () => {
      const { spec, status } = await cluster.get(pods, keyOf(one));
      return spec.nodeName || findCondition(status?.conditions, 'PodScheduled');
    });
    cluster.note(name, cluster.scoresOf(name) || undefined);
  }
}
