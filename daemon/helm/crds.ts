import { unlessNotFound } from '../apimachinery/api-error.ts';
import {
  crdNameOf,
  type HelmChartConfigSpec,
  type HelmChartSpec,
  helmControllerName,
  helmchartconfigs,
  helmcharts,
  isManagedByBalsa,
  managedByAnnotation,
} from '../apimachinery/balsa/helm-chart.ts';
import type { Resource } from '../apimachinery/resource.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from '../apimachinery/types/apiextensions-v1.ts';
import { customresourcedefinitions } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';

type Schema = JSONSchemaProps;

const text = (description: string): Schema => ({ type: 'string', description });
const flag = (description: string): Schema => ({ type: 'boolean', description });
const object = (properties: Record<string, Schema>): Schema => ({ type: 'object', properties });
const reference = (description: string): Schema => ({ ...object({ name: { type: 'string' } }), description });
const anyObject = (description: string): Schema => ({
  type: 'object',
  'x-kubernetes-preserve-unknown-fields': true,
  description,
});
const noPod = 'Ignored: helm runs on a server, not in a pod.';

const configFields: Record<keyof HelmChartConfigSpec, Schema> = {
  valuesContent: text('Values as YAML text.'),
  values: anyObject('Values that override valuesContent.'),
  valuesSecrets: {
    type: 'array',
    description: 'Secrets with values that override values.',
    items: object({
      name: text('A Secret in this namespace.'),
      keys: { type: 'array', items: text('A key with YAML text.') },
      ignoreUpdates: flag('The Secret is optional, and a change to it causes no upgrade.'),
    }),
  },
  failurePolicy: {
    ...text('abort leaves a failed release as it is. Otherwise it is retried in place.'),
    enum: ['abort', 'reinstall', 'retry'],
  },
  serverSide: { ...text("helm's --server-side."), enum: ['true', 'false', 'auto'] },
  forceConflicts: flag("helm's --force-conflicts."),
};

const chartFields: Record<keyof HelmChartSpec, Schema> = {
  ...configFields,
  chart: text("A chart's name in repo, the URL of its archive, or an oci:// reference."),
  version: text('A version or a range. Default: the latest.'),
  repo: text("The chart repository's URL."),
  chartContent: text('A chart archive in base64. Overrides chart.'),
  repoCA: text('The CAs to trust for the download, in PEM.'),
  repoCAConfigMap: reference('A ConfigMap with more such CAs.'),
  authSecret: reference('A Secret with username and password, or tls.crt and tls.key, for repo.'),
  authPassCredentials: flag('Sends those credentials to other hosts that the repository names.'),
  dockerRegistrySecret: reference('A Secret with the .dockerconfigjson for an OCI registry.'),
  insecureSkipTLSVerify: flag('Accepts any certificate for the download.'),
  plainHTTP: flag('Reaches an OCI registry without TLS.'),
  targetNamespace: text("The release's namespace. Default: this object's."),
  createNamespace: flag('Creates targetNamespace if it is missing.'),
  set: {
    type: 'object',
    description: "Values by path, as helm's --set. They override all others.",
    additionalProperties: { 'x-kubernetes-int-or-string': true },
  },
  takeOwnership: flag("helm's --take-ownership."),
  driver: { ...text('Where helm stores the release. Default: secret.'), enum: ['secret', 'configmap'] },
  timeout: text('The time limit of the download and of each hook. Default: 5m.'),
  backOffLimit: {
    type: 'integer',
    minimum: 0,
    description:
      'How often a failed install or upgrade is retried, even if that repeats its hooks. Default: it depends on the failure.',
  },
  helmVersion: text('Empty or v3.'),
  bootstrap: flag('Not needed: every chart is installed without a node or a pod network.'),
  jobImage: text(noPod),
  podSecurityContext: anyObject(noPod),
  securityContext: anyObject(noPod),
};

const status = object({
  jobName: text(noPod),
  conditions: {
    type: 'array',
    items: object({
      type: text('Ready, Failed or FieldsIgnored.'),
      ...Object.fromEntries(
        ['status', 'reason', 'message', 'lastTransitionTime'].map((name) => [name, { type: 'string' }]),
      ),
      observedGeneration: { type: 'integer' },
    }),
  },
});

const columns = {
  Repo: '.spec.repo',
  Chart: '.spec.chart',
  Version: '.spec.version',
  TargetNamespace: '.spec.targetNamespace',
  Failed: '.status.conditions[?(@.type=="Failed")].status',
  Status: '.status.conditions[?(@.type=="Ready")].reason',
};

const crdOf = (
  resource: Resource,
  shortName: string,
  version: Partial<CustomResourceDefinitionVersion>,
): CustomResourceDefinition => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: crdNameOf(resource), annotations: { [managedByAnnotation]: helmControllerName } },
  spec: {
    group: resource.group,
    scope: 'Namespaced',
    names: { kind: resource.kind, plural: resource.resource, shortNames: [shortName] },
    versions: [{ name: resource.version, served: true, storage: true, ...version }],
  },
});

export const readCrd = (client: ApiClient, resource: Resource): Promise<CustomResourceDefinition | undefined> =>
  unlessNotFound(client.get(customresourcedefinitions, { name: crdNameOf(resource) }));

/** Creates the CRDs that are missing, unless another helm-controller has brought one of them. */
export async function createCrds(client: ApiClient): Promise<void> {
  const [configs, charts] = [await readCrd(client, helmchartconfigs), await readCrd(client, helmcharts)];
  if ([configs, charts].some((crd) => crd !== undefined && !isManagedByBalsa(crd))) return;
  if (configs === undefined) {
    const schema = { openAPIV3Schema: object({ spec: object(configFields) }) };
    await client.create(customresourcedefinitions, crdOf(helmchartconfigs, 'hcc', { schema }));
  }
  if (charts !== undefined) return;
  const crd = crdOf(helmcharts, 'hc', {
    schema: { openAPIV3Schema: object({ spec: object(chartFields), status }) },
    subresources: { status: {} },
    additionalPrinterColumns: Object.entries(columns).map(([name, jsonPath]) => ({ name, type: 'string', jsonPath })),
  });
  await client.create(customresourcedefinitions, crd);
}
