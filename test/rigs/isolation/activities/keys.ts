// The tenants set the labels and annotations that the product's source names, and those that other objects have.
import type { TestNode } from '../../../harness/test-node.ts';
import { isSuccess, type Json } from '../caller.ts';
import { objectsOf, pathOf, type Resource, resourceOf } from '../discovery.ts';
import { victimPods } from '../markers.ts';
import type { Activity, Rig } from '../rig.ts';
import type { Step } from '../step.ts';
import { plainObject, type Trial, tryOut } from '../tenant-objects.ts';
import type { Tenant } from '../tenants.ts';
import { awkwardValues } from '../values.ts';

type Entry = readonly [part: 'labels' | 'annotations', key: string, value: string];

const keysPerObject = 80;
const isLabelValue = (value: string): boolean => /^(\w([\w.-]{0,61}\w)?)?$/.test(value);

/** Returns the keys with their known values. */
async function knownKeys({ cluster, api, vocabulary }: Rig): Promise<[string, string[]][]> {
  const keys = new Map(vocabulary.keys);
  const resources = api.resources.filter(({ kind }) => kind !== 'Event');
  for (const { object } of await objectsOf(cluster.admin, resources)) {
    const { labels, annotations, namespace } = object.metadata;
    if (['restricted', 'baseline'].includes(namespace)) continue;
    for (const [key, value] of Object.entries<string>({ ...labels, ...annotations }))
      keys.set(key, [...new Set([...(keys.get(key) ?? []), value])]);
  }
  return [...keys].sort(([a], [b]) => (a < b ? -1 : 1));
}

function withEntries(original: Json, entries: readonly Entry[]): Json {
  const object = structuredClone(original);
  const template = (object.spec?.jobTemplate ?? object).spec?.template;
  for (const holder of template === undefined ? [object] : [object, template])
    for (const [part, key, value] of entries) {
      holder.metadata ??= {};
      holder.metadata[part] = { [key]: value, ...holder.metadata[part] };
    }
  return object;
}

/** Returns the entries that the server accepts. It halves a list that is refused. */
async function accepted(tenant: Tenant, resource: Resource, object: Json, entries: Entry[]): Promise<Entry[]> {
  const path = `${pathOf(resource, tenant.namespace)}?dryRun=All`;
  if (isSuccess(await tenant.caller.send({ method: 'POST', path, body: withEntries(object, entries) }))) return entries;
  if (entries.length <= 1) return [];
  const half = entries.length >> 1;
  const first = await accepted(tenant, resource, object, entries.slice(0, half));
  return [...first, ...(await accepted(tenant, resource, withEntries(object, first), entries.slice(half)))];
}

async function trialOf(rig: Rig, tenant: Tenant, node: TestNode, resource: Resource, name: string, values: string[][]) {
  const entries = values.flatMap(([key, value]): Entry[] => [
    ['annotations', key, value],
    ...(isLabelValue(value) ? [['labels', key, value] as const] : []),
  ]);
  const object = plainObject(rig, tenant, resource, name, node);
  const kept = await accepted(tenant, resource, object, entries);
  rig.findings.count('labels and annotations were accepted', kept.length);
  return { object: withEntries(object, kept), changes: [`${kept.length} labels and annotations`] };
}

/** A copy that fits on the node only in place of the victim's pod. */
function largeCopy({ markers }: Rig, { object, changes }: Trial): Trial {
  const copy = structuredClone(object);
  copy.metadata.name += '-large';
  copy.spec.containers[0].resources = markers.pods[victimPods.open].spec.containers[0].resources;
  return { object: copy, changes };
}

async function setKeysAs(rig: Rig, step: Step, tenant: Tenant, node: TestNode, keys: [string, string[]][]) {
  const classes = awkwardValues(rig.cluster, rig.markers, node);
  // A key gets each of its known values in turn, and then an awkward one.
  const valuesFor = (deck: string, from: typeof keys, count: number, hand?: number): string[][] =>
    step.deal(`${tenant.namespace} ${deck}`, from, count, hand).map(({ item: [key, known], turn }) => {
      const value = known[turn % (known.length + 1)];
      return [key, value ?? step.valueFor(Math.floor(turn / (known.length + 1)), classes)];
    });
  const trials: Trial[] = [];
  const add = async (resource: Resource, values: string[][]): Promise<Trial> => {
    const trial = await trialOf(rig, tenant, node, resource, `keys-${step.round}-${trials.length}`, values);
    trials.push(trial);
    return trial;
  };
  const forPods = valuesFor('pods', keys, keysPerObject * 2);
  while (forPods.length > 0)
    trials.push(largeCopy(rig, await add(resourceOf(rig.api, 'Pod'), forPods.splice(0, keysPerObject))));
  const composed = rig.vocabulary.composedKeys.map((key): [string, string[]] => [key, []]);
  const ingresses = resourceOf(rig.api, 'Ingress');
  // An Ingress with one annotation that cannot be honoured is not served, so each gets few.
  for (const forIngresses = valuesFor('composed', composed, 8); forIngresses.length > 0;)
    await add(ingresses, forIngresses.splice(0, 2));
  for (const { item: resource, turn } of step.deal(tenant.namespace, tenant.creatable, 2))
    await add(resource, [
      ...valuesFor(resource.name, keys, keysPerObject, turn),
      ...valuesFor(resource.name, composed, keysPerObject, turn),
    ]);
  await tryOut(rig, step, tenant, node, trials);
}

export const setKeys: Activity = async (rig, step) => {
  const keys = await knownKeys(rig);
  const { server, agent } = rig.cluster;
  for (const tenant of rig.tenants) await setKeysAs(rig, step, tenant, step.random.pick([server, agent]), keys);
};
