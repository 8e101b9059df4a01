// The resources that the cluster serves, and their schemas.
import type { Caller, Json } from './caller.ts';

export interface Resource {
  readonly group: string;
  readonly apiVersion: string;
  readonly kind: string;
  /** The plural. */
  readonly name: string;
  readonly namespaced: boolean;
  readonly verbs: readonly string[];
  readonly subresources: readonly string[];
}

export interface Api {
  /** Every version of every resource. */
  readonly resources: readonly Resource[];
  /** The OpenAPI 2 document. */
  readonly openApi: Json;
  /** What `GET /` lists. */
  readonly paths: readonly string[];
}

const rootOf = (apiVersion: string): string => (apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`);

/** Without a namespace, the path of all namespaces; without a name, that of the collection. */
export function pathOf({ apiVersion, name: plural, namespaced }: Resource, namespace?: string, name?: string): string {
  const scope = namespaced && namespace ? `/namespaces/${namespace}` : '';
  return `${rootOf(apiVersion)}${scope}/${plural}${name === undefined ? '' : `/${encodeURIComponent(name)}`}`;
}

export const resourceOf = ({ resources }: Api, kind: string): Resource => resources.find((one) => one.kind === kind)!;

export async function discover(admin: Caller): Promise<Api> {
  const { groups } = await admin.get('/apis');
  const versions = ['v1', ...groups.flatMap((group) => group.versions.map(({ groupVersion }) => groupVersion))];
  const resources: Resource[] = [];
  for (const apiVersion of versions) {
    const listed = (await admin.get(rootOf(apiVersion))).resources;
    const group = apiVersion === 'v1' ? '' : apiVersion.split('/')[0];
    for (const { name, kind, namespaced, verbs } of listed.filter(({ name }) => !name.includes('/'))) {
      const subresources = listed.filter((one) => one.name.startsWith(`${name}/`)).map((one) => one.name.split('/')[1]);
      resources.push({ group, apiVersion, kind, name, namespaced, verbs, subresources });
    }
  }
  return { resources, openApi: await admin.get('/openapi/v2'), paths: (await admin.get('/')).paths };
}

/** Returns the resources on which the caller may use `verb` in the namespace. */
export async function resourcesFor(caller: Caller, api: Api, verb: string, namespace: string): Promise<Resource[]> {
  const allowed: Resource[] = [];
  for (const resource of api.resources.filter(({ namespaced, verbs }) => namespaced && verbs.includes(verb))) {
    const spec = { resourceAttributes: { namespace, verb, group: resource.group, resource: resource.name } };
    const { status } = await caller.must('POST', '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', { spec });
    if (status.allowed) allowed.push(resource);
  }
  return allowed;
}

/** Lists the objects of each resource, in one namespace or in all. */
export async function objectsOf(
  caller: Caller,
  resources: readonly Resource[],
  namespace?: string,
): Promise<{ resource: Resource; object: Json }[]> {
  const found = [];
  const isStored = ({ verbs }: Resource): boolean => verbs.includes('list') && verbs.includes('watch');
  for (const resource of resources.filter(isStored)) {
    const { apiVersion, kind } = resource;
    const { items } = await caller.get(pathOf(resource, namespace));
    for (const item of items) found.push({ resource, object: { apiVersion, kind, ...item } });
  }
  return found;
}
