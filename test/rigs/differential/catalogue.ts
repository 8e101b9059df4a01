import type { Answer } from '../../../daemon/api/testing/http.ts';
import { comparable, setDifferences, valueDifferences } from './differences.ts';
import type { Pair } from './pair.ts';
import { withoutProse } from './surveys/publication.ts';

type Json = Answer['body'];

const byName = (items: Json[] | undefined, nameOf: (item: Json) => string) =>
  Object.fromEntries((items ?? []).map((item) => [nameOf(item), item]));

/** Rules as single permissions, however they are grouped. */
function permissionsOf({ metadata, rules, aggregationRule }: Json): string[] {
  // In the original a controller fills those in.
  if (aggregationRule !== undefined) return [];
  return (rules ?? []).flatMap(
    ({ verbs, apiGroups = [''], resources, nonResourceURLs, resourceNames = [''] }: Record<string, string[]>) =>
      apiGroups.flatMap((group) =>
        (resources ?? nonResourceURLs)!.flatMap((resource) =>
          resourceNames.flatMap((name) =>
            verbs!.map((verb) => `${metadata.name} ${group}/${resource} ${name} ${verb}`),
          ),
        ),
      ),
  );
}

const defaultObjects = [
  '/api/v1/namespaces',
  '/api/v1/services',
  '/api/v1/configmaps',
  ...['clusterroles', 'clusterrolebindings', 'roles', 'rolebindings'].map(
    (name) => `/apis/rbac.authorization.k8s.io/v1/${name}`,
  ),
  '/apis/scheduling.k8s.io/v1/priorityclasses',
  '/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas',
  '/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations',
  '/apis/apiregistration.k8s.io/v1/apiservices',
  '/apis/networking.k8s.io/v1/servicecidrs',
];

/** What a new server has and says of itself: discovery, the schemas of OpenAPI, default roles and other objects. */
export async function compareCatalogue(pair: Pair): Promise<void> {
  const compare = async (path: string, view: (body: Json) => unknown, headers = {}): Promise<Json[]> => {
    const bodies = (await pair.send({ method: 'GET', path, headers })).map((answer) => comparable(answer).body);
    pair.report.add(path, valueDifferences(view(bodies[0]), view(bodies[1])));
    return bodies;
  };
  const [, { groups }] = await compare('/apis', (body) => byName(body.groups, ({ name }) => name));
  const versions: string[] = groups.flatMap((group: Json) =>
    group.versions.map((one: Json) => `/apis/${one.groupVersion}`),
  );
  for (const path of ['/api/v1', ...versions]) {
    await compare(path, (body) => byName(body.resources, ({ name }) => name));
    await compare(`/openapi/v3${path}`, ({ components }) =>
      JSON.parse(
        JSON.stringify(components.schemas, (key, value) =>
          key === 'description' && typeof value === 'string'
            ? undefined
            : value?.allOf?.length === 1
              ? { ...value, ...value.allOf[0], allOf: undefined }
              : value,
        ),
      ),
    );
  }
  await compare('/openapi/v3', ({ paths }) => byName(Object.keys(paths), String));
  for (const path of ['/openapi/v2', '/openapi/v3/api/v1', '/openapi/v3/apis/apps/v1', '/openapi/v3/version'])
    await compare(path, (document) => withoutProse(document.paths, document));
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  for (const path of ['/api', '/apis']) {
    const resourcesOf = ({ resources, ...version }: Json) => ({
      ...version,
      ...byName(resources, ({ resource }) => resource),
    });
    await compare(
      path,
      ({ items }) =>
        byName(
          items.map((item: Json) => ({ ...item, versions: item.versions.map(resourcesOf) })),
          ({ metadata }) => metadata.name,
        ),
      { accept },
    );
  }
  for (const path of defaultObjects) {
    const lists = await compare(path, ({ items }) =>
      byName(
        items.map(
          ({ metadata: { managedFields: _managers, ...metadata }, rules: _rules, data = {}, ...rest }: Json) => ({
            metadata,
            data: Object.keys(data).sort(),
            ...rest,
          }),
        ),
        ({ metadata }) => `${metadata.namespace ?? ''}/${metadata.name}`,
      ),
    );
    const [ours, theirs] = lists.map(({ items }) => items.flatMap(permissionsOf));
    pair.report.add(path, setDifferences('permission', ours, theirs));
  }
}
