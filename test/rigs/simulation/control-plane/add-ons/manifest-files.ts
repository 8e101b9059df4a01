// The manifests directory: what the user does to its files, and the API as the directory's code calls it.
// Its objects are in kube-system, which no other workload touches, so nothing ever orders one of its claims to go.
import { rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { helmchartconfigs, helmcharts } from '../../../../../daemon/apimachinery/balsa/helm-chart.ts';
import type { Resource } from '../../../../../daemon/apimachinery/resource.ts';
import { persistentvolumeclaims } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../../daemon/client/api-client.ts';
import type { JsonReader } from '../../../../../daemon/rpc/resource-lookup.ts';
import { claimSpec } from '../objects.ts';
import { type Action, rarely, type User } from '../user.ts';
import { helmObject } from './helm-workloads.ts';

const namespace = 'kube-system';
const served: readonly Resource[] = [persistentvolumeclaims, helmcharts, helmchartconfigs];

export function manifestApi(client: ApiClient): JsonReader {
  async function answer({ method, path, body }) {
    const [, plural, name] = path.split(`/namespaces/${namespace}`)[1]?.split('/') ?? [];
    const resource = served.find((one) => one.resource === plural);
    if (resource === undefined)
      return { resources: served.map(({ resource: name, kind }) => ({ name, kind, namespaced: true })) };
    if (method === 'GET') return client.get(resource, { namespace, name });
    return client[method === 'POST' ? 'create' : 'update'](resource, JSON.parse(body));
  }
  return { json: async (request) => ({ value: await answer(request) }) } as JsonReader;
}

/** An editor may leave the file empty or cut off. */
function write(user: User, file: string, object: object): void {
  const text = JSON.stringify(object);
  const path = join(user.manifestsDirectory, file);
  writeFileSync(path, user.random.chance(0.2) ? text.slice(0, user.pick(0, 40)) : text);
  utimesSync(path, performance.now(), performance.now());
}

function writeChart(user: User): void {
  const holder = user.pick(helmcharts, helmchartconfigs);
  for (const resource of [helmcharts, helmchartconfigs]) {
    const values = {
      ...(resource === helmcharts && { build: user.pick(1, 2) }),
      ...(resource === holder && { persistence: true }),
    };
    write(user, `${resource.resource}.yaml`, helmObject(resource, 'site', namespace, { values }));
  }
}

const writeClaim: Action = (user) =>
  write(user, 'claim.yaml', {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: user.pick('files', 'renamed'), namespace },
    spec: claimSpec('local-path'),
  });

const anyFile = (user: User): string =>
  join(user.manifestsDirectory, user.pick('claim.yaml', 'helmcharts.yaml', 'helmchartconfigs.yaml'));

export const manifestActions: readonly Action[] = [
  writeChart,
  writeClaim,
  rarely((user) => rmSync(anyFile(user), { force: true })),
  rarely((user) => writeFileSync(`${anyFile(user)}.skip`, '')),
  (user) => rmSync(`${anyFile(user)}.skip`, { force: true }),
];
