// k3s's HelmChart and HelmChartConfig. daemon/helm/crds.ts describes their fields.
import type { KubernetesObject, Resource } from '../resource.ts';
import type { Condition, ObjectMeta } from '../types/meta-v1.ts';

export const helmGroup = 'helm.cattle.io';
/** Names the controller that has claimed a HelmChart; every other one leaves it alone. Balsa's CRDs have it too. */
export const managedByAnnotation = 'helmcharts.cattle.io/managed-by';
export const helmControllerName = 'balsa';
/** Set by the user: the uids of the claims that an upgrade may delete, separated by commas. The Secret of helm's token has a copy. */
export const deleteClaimsAnnotation = 'helm.balsa.io/delete-claims';
/**
 * Set by an import: `<revision>/<generation>`, if that revision of the release has the spec of that generation.
 * While the revision's record waits for an approval, the controller appends `/<hash of the chart and values>`.
 */
export const adoptRevisionAnnotation = 'helm.balsa.io/adopt-revision';
/** No controller deploys a HelmChart that has this annotation. */
export const unmanagedAnnotation = 'helmcharts.helm.cattle.io/unmanaged';
/** Set by the user: any new value deploys the chart again. */
export const redeployAnnotation = 'helm.balsa.io/redeploy';
/** Set by admission on a release's record, or a Secret with a chart's values, that a user with fewer rights than helm has written. */
export const untrustedLabel = 'helm.balsa.io/untrusted';
/** The service account of Balsa's helm, which is a cluster-admin. */
export const helmAccount = { namespace: 'kube-system', name: 'balsa-helm' } as const;
/** In the `extra` of helm's user: the Secret that its token is bound to, of which each run has its own. */
export const helmRunKey = 'helm.balsa.io/token-secret';

/** Comes with an object that was exported from k3s. Once the object is Balsa's, nothing else would remove it. */
export const k3sFinalizer = 'wrangler.cattle.io/on-helm-chart-remove';
/** Begins the `spec.chart` of an archive that is a file on the servers. */
export const staticChartPrefix = 'https://%{KUBERNETES_API}%/static/';
/** helm writes it on each object of a release. */
export const releaseNameAnnotation = 'meta.helm.sh/release-name';

export const isManagedByBalsa = (object: KubernetesObject | undefined): boolean =>
  object?.metadata?.annotations?.[managedByAnnotation] === helmControllerName;

interface Reference {
  readonly name?: string;
}

export interface HelmChartConfigSpec {
  readonly valuesContent?: string;
  readonly values?: unknown;
  readonly valuesSecrets?: readonly (Reference & { readonly keys?: string[]; readonly ignoreUpdates?: boolean })[];
  readonly failurePolicy?: 'abort' | 'reinstall' | 'retry';
  readonly serverSide?: 'true' | 'false' | 'auto';
  readonly forceConflicts?: boolean;
}

export interface HelmChartSpec extends HelmChartConfigSpec {
  readonly chart?: string;
  readonly version?: string;
  readonly repo?: string;
  readonly chartContent?: string;
  readonly repoCA?: string;
  readonly repoCAConfigMap?: Reference;
  readonly authSecret?: Reference;
  readonly authPassCredentials?: boolean;
  readonly dockerRegistrySecret?: Reference;
  readonly insecureSkipTLSVerify?: boolean;
  readonly plainHTTP?: boolean;
  readonly targetNamespace?: string;
  readonly createNamespace?: boolean;
  readonly set?: Readonly<Record<string, string | number>>;
  readonly takeOwnership?: boolean;
  readonly driver?: 'secret' | 'configmap';
  readonly timeout?: string;
  readonly backOffLimit?: number;
  readonly helmVersion?: string;
  readonly bootstrap?: boolean;
  readonly jobImage?: string;
  readonly podSecurityContext?: object;
  readonly securityContext?: object;
}

export interface HelmChart extends KubernetesObject {
  metadata: ObjectMeta & { name: string; namespace: string };
  spec?: HelmChartSpec;
  status?: { conditions?: (Omit<Condition, 'lastTransitionTime'> & { lastTransitionTime?: string })[] };
}

export interface HelmChartConfig extends KubernetesObject {
  spec?: HelmChartConfigSpec;
}

const common = { group: helmGroup, version: 'v1', namespaced: true, verbs: [], subresources: [], definition: '' };
export const helmcharts: Resource<HelmChart> = { ...common, resource: 'helmcharts', kind: 'HelmChart' };
export const helmchartconfigs: Resource<HelmChartConfig> = {
  ...common,
  resource: 'helmchartconfigs',
  kind: 'HelmChartConfig',
};

export const crdNameOf = ({ resource, group }: Resource): string => `${resource}.${group}`;
