import { isDeepStrictEqual } from 'node:util';
import type { Labels } from '../../daemon/apimachinery/label-selector.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { PodTemplateSpec, Service } from '../../daemon/apimachinery/types/core-v1.ts';
import { type Health, idOf, type Row } from './protocol.ts';
import { rowOf } from './rows.ts';

/** These stand between a workload and its pods. They have a row only when they have no workload. */
const intermediaries: ReadonlySet<string | undefined> = new Set(['ReplicaSet', 'Job']);

/** Finds the workloads whose pods a selector matches, without a scan for each Service. */
class BackendIndex {
  readonly #byLabel = new Map<string, { readonly id: string; readonly labels: Labels }[]>();

  add(id: string, namespace: string | undefined, labels: Labels = {}): void {
    const entry = { id, labels };
    for (const key of Object.keys(labels)) {
      const label = `${namespace} ${key}=${labels[key]}`;
      this.#byLabel.getOrInsert(label, []).push(entry);
    }
  }

  selectedBy({ metadata, spec }: Service): string[] {
    const wanted = Object.entries(spec?.selector ?? {});
    const [rarest = []] = wanted
      .map(([key, value]) => this.#byLabel.get(`${metadata.namespace} ${key}=${value}`) ?? [])
      .sort((a, b) => a.length - b.length);
    const matches = rarest.filter(({ labels }) => wanted.every(([key, value]) => labels[key] === value));
    return [...new Set(matches.map(({ id }) => id))].sort();
  }
}

/**
 * Returns the rows of `objects` by id, with pods tied to their workloads and Services to what they select. `unhealthy`
 * overrules their health. A row that has not changed is the very row of `previous`, so that a difference is found by identity.
 */
export function buildRows(
  objects: readonly KubernetesObject[],
  unhealthy: ReadonlyMap<string, Health>,
  previous: ReadonlyMap<string, Row>,
): Map<string, Row> {
  const byId = new Map(objects.map((object) => [rowOf(object).id, object]));
  const parentOf = (object: KubernetesObject): KubernetesObject | undefined => {
    const { kind = '', name = '', uid } = controllerOf(object) ?? {};
    const parent = byId.get(idOf({ kind, namespace: object.metadata?.namespace ?? '', name }));
    return parent?.metadata?.uid === uid ? parent : undefined;
  };
  const workloadOf = (pod: KubernetesObject): string | undefined => {
    const parent = parentOf(pod);
    if (parent === undefined) return undefined;
    return rowOf((intermediaries.has(parent.kind) && parentOf(parent)) || parent).id;
  };

  const rows = new Map<string, Row>();
  const put = (own: Row, added: Partial<Row>): void => {
    const row = { ...own, ...added, health: unhealthy.get(own.id) ?? own.health } as const;
    const before = previous.get(row.id);
    rows.set(row.id, before !== undefined && isSameRow(before, row) ? before : row);
  };
  const backends = new BackendIndex();
  for (const object of objects) {
    const { kind, metadata } = object;
    const row = rowOf(object);
    if (kind === 'Pod') {
      const owner = workloadOf(object);
      backends.add(owner ?? row.id, metadata?.namespace, metadata?.labels);
      put(row, { owner });
    } else if (kind !== 'Service' && !(intermediaries.has(kind) && parentOf(object))) {
      // By its template too, so that a workload without pods stays behind its Service.
      const template = (object as { spec?: { template?: PodTemplateSpec } }).spec?.template;
      backends.add(row.id, metadata?.namespace, template?.metadata?.labels);
      put(row, {});
    }
  }
  for (const object of objects)
    if (object.kind === 'Service') put(rowOf(object), { targets: backends.selectedBy(object as Service) });
  return rows;
}

const isSameRow = (a: Row, b: Row): boolean =>
  Object.keys(a).length === Object.keys(b).length &&
  (Object.keys(b) as (keyof Row)[]).every((key) => a[key] === b[key] || isDeepStrictEqual(a[key], b[key]));
