import type { Resource } from '../daemon/apimachinery/resource.ts';
import type {
  CustomResourceColumnDefinition,
  CustomResourceDefinition,
  JSONSchemaProps,
} from '../daemon/apimachinery/types/apiextensions-v1.ts';
import type { ObjectMeta } from '../daemon/apimachinery/types/meta-v1.ts';

export interface CustomObject<Spec, Status> {
  apiVersion?: string;
  kind?: string;
  metadata: ObjectMeta;
  spec: Spec;
  status?: Status;
}

export interface CustomResourceOptions {
  /** A domain, such as `example.com`. */
  readonly group: string;
  readonly kind: string;
  readonly plural: string;
  /** Default: `v1`. */
  readonly version?: string;
  /** Default: true. */
  readonly namespaced?: boolean;
  /** The OpenAPI schema of `spec`, which the API enforces. */
  readonly spec: JSONSchemaProps;
  /** The schema of `status`. Default: any object. */
  readonly status?: JSONSchemaProps;
  /** Further columns of `kubectl get`. */
  readonly columns?: readonly CustomResourceColumnDefinition[];
}

export interface CustomResource<Spec = unknown, Status = unknown> extends Resource<CustomObject<Spec, Status>> {
  readonly crd: CustomResourceDefinition;
}

const anyObject: JSONSchemaProps = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

/** Returns the descriptor of a custom resource for the client, informers and hooks. A plugin's controller also installs its CRD. */
export function customResource<Spec, Status = Record<string, unknown>>(
  options: CustomResourceOptions,
): CustomResource<Spec, Status> {
  const {
    group,
    kind,
    plural,
    version = 'v1',
    namespaced = true,
    spec,
    status = anyObject,
    columns,
    ...unknown
  } = options;
  for (const name of Object.keys(unknown)) throw new TypeError(`customResource has no option ${name}`);
  for (const [name, value] of Object.entries({ group, kind, plural, spec }))
    if (!value) throw new TypeError(`customResource needs the option ${name}`);
  return {
    group,
    version,
    resource: plural,
    kind,
    namespaced,
    verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'],
    subresources: ['status'],
    definition: '',
    crd: {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.${group}` },
      spec: {
        group,
        scope: namespaced ? 'Namespaced' : 'Cluster',
        names: { kind, plural },
        versions: [
          {
            name: version,
            served: true,
            storage: true,
            subresources: { status: {} },
            schema: { openAPIV3Schema: { type: 'object', required: ['spec'], properties: { spec, status } } },
            ...(columns === undefined ? {} : { additionalPrinterColumns: [...columns] }),
          },
        ],
      },
    },
  };
}
