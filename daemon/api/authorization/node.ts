import { selectedValue } from '../../apimachinery/field-selector.ts';
import { own } from '../../lib/own-keys.ts';
import type { Attributes, Authorizer, Decision } from './authorizer.ts';
import { nodeRules } from './default-roles.ts';
import { type CacheOf, NodeReferences } from './node-references.ts';
import { ruleAllows } from './policy-rule.ts';

const userPrefix = 'system:node:';
const nodesGroup = 'system:nodes';

/** Name of the node that a user is, or undefined. */
export function nodeNameOf(identity: {
  readonly name: string;
  readonly groups: readonly string[];
}): string | undefined {
  if (!identity.groups.includes(nodesGroup) || !identity.name.startsWith(userPrefix)) return undefined;
  return identity.name.slice(userPrefix.length);
}

type ResourceAttributes = NonNullable<Attributes['resource']>;

interface Asked {
  readonly node: string;
  readonly verb: string;
  readonly resource: ResourceAttributes;
}

/** Why not, `related` when only a relationship to the node allows it, or undefined: the role's rules decide. */
type Check = (asked: Asked) => { readonly refusal: string } | 'related' | undefined;

const refuse = (refusal: string) => ({ refusal });
const leaseNamespace = 'kube-node-lease';
const isRead = (verb: string): boolean => verb === 'get' || verb === 'list' || verb === 'watch';

/** One object that pods refer to, also by a list or watch of its name alone. */
const readOne: Check = ({ verb, resource }) => {
  if (!isRead(verb)) return refuse('can only read resources of this type');
  if (resource.subresource !== '') return refuse('cannot read subresource');
  return resource.namespace === '' ? refuse('can only read namespaced object of this type') : 'related';
};

/** Upstream allows only `get`. A watch by name shows the same, and saves the kubelet from polling. */
const followOne: Check = (asked) =>
  isRead(asked.verb) && asked.resource.name !== '' ? getOne({ ...asked, verb: 'get' }) : getOne(asked);

const getOne: Check = ({ verb, resource }) => {
  if (verb !== 'get') return refuse('can only get individual resources of this type');
  return resource.subresource === '' ? 'related' : refuse('cannot get subresource');
};

const ownName =
  (what: string, kind: string): Check =>
  ({ node, verb, resource }) => {
    if (!['get', 'create', 'update', 'patch', 'delete'].includes(verb)) {
      return refuse(`can only get, create, update, patch, or delete a ${what}`);
    }
    // The name of what is created is checked on admission.
    if (verb === 'create' || resource.name === node) return undefined;
    return refuse(`can only access ${kind} with the same name as the requesting node`);
  };

const ownLease = ownName('node lease', 'node lease');

/** The checks that narrow the role `system:node`, by `resource.group`. */
const checks: Readonly<Record<string, Check>> = {
  secrets: readOne,
  configmaps: readOne,
  // A node also reports on its local-path volumes.
  persistentvolumes: (asked) =>
    asked.verb === 'patch' && asked.resource.subresource === 'status' ? 'related' : followOne(asked),
  'volumeattachments.storage.k8s.io': getOne,
  'resourceclaims.resource.k8s.io': getOne,
  persistentvolumeclaims: (asked) => {
    if (asked.resource.subresource !== 'status') return followOne(asked);
    return asked.verb === 'update' || asked.verb === 'patch'
      ? 'related'
      : refuse('can only get/update/patch this type');
  },
  serviceaccounts: (asked) => {
    if (asked.verb === 'get' && asked.resource.subresource === '') return 'related';
    if (asked.verb !== 'create' || asked.resource.name === '') {
      return refuse('can only create tokens for individual service accounts');
    }
    return asked.resource.subresource === 'token'
      ? 'related'
      : refuse('can only create token subresource of serviceaccount');
  },
  nodes: ({ node, verb, resource: { name, subresource } }) => {
    if (subresource !== '' || !isRead(verb) || name === node) return undefined;
    const what = name === '' ? 'all nodes' : `'${name}'`;
    return refuse(`node '${node}' cannot read ${what}, only its own Node object`);
  },
  pods: ({ node, verb, resource }) => {
    if (resource.subresource !== '' || !isRead(verb)) return undefined;
    if (verb !== 'get' && selectedValue(resource.fieldSelector, 'spec.nodeName') === node) return undefined;
    return resource.name === '' ? refuse('can only list/watch pods with spec.nodeName field selector') : 'related';
  },
  'leases.coordination.k8s.io': (asked) =>
    asked.resource.namespace === leaseNamespace
      ? ownLease(asked)
      : refuse(`can only access leases in the "${leaseNamespace}" system namespace`),
  'csinodes.storage.k8s.io': ownName('CSINode', 'CSINode'),
  'podcertificaterequests.certificates.k8s.io': ({ node, verb, resource }) => {
    if (resource.subresource !== '')
      return refuse('nodes may not access the status subresource of PodCertificateRequests');
    if (verb === 'create') return undefined;
    if (verb === 'get') return 'related';
    if (!isRead(verb)) return refuse(`nodes may not ${verb} podcertificaterequests`);
    if (selectedValue(resource.fieldSelector, 'spec.nodeName') === node) return undefined;
    return refuse('can only list/watch podcertificaterequests with nodeName field selector');
  },
  'resourceslices.resource.k8s.io': ({ node, verb, resource }) => {
    if (resource.subresource !== '') return refuse('cannot authorize ResourceSlice subresources');
    if (verb === 'create') return undefined;
    if (['get', 'update', 'patch', 'delete'].includes(verb)) return 'related';
    if (selectedValue(resource.fieldSelector, 'spec.nodeName') === node) return undefined;
    return refuse('can only list/watch/deletecollection resourceslices with nodeName field selector');
  },
};

/**
 * Kubelets: what the role `system:node` says, but of secrets, config maps, claims, volumes and service-account tokens only
 * those that a pod bound to the node needs, and of nodes, pods, leases and slices only their own.
 */
export class NodeAuthorizer implements Authorizer {
  /** Resolves when it knows the pods that were there at first. */
  readonly loaded: Promise<void>;
  readonly #references: NodeReferences;

  constructor(cacheOf: CacheOf) {
    this.#references = new NodeReferences(cacheOf);
    this.loaded = this.#references.loaded;
  }

  authorize(attributes: Attributes): Decision | undefined {
    const node = nodeNameOf(attributes.identity);
    if (node === undefined) return undefined;
    // An empty name would select the pods that have no node.
    if (node === '') return denied(`unknown node for user ${JSON.stringify(attributes.identity.name)}`);
    const { resource, verb } = attributes;
    if (resource !== undefined) {
      const { group, resource: plural, namespace, name } = resource;
      const checked = own(checks, group === '' ? plural : `${plural}.${group}`)?.({ node, verb, resource });
      if (checked === 'related') {
        if (name === '') return denied('No Object name found');
        if (this.#references.has(node, plural, namespace, name, resource.subresource))
          return { allowed: true, reason: '' };
        return denied(`no relationship found between node '${node}' and this object`);
      }
      if (checked !== undefined) return denied(checked.refusal);
    }
    return nodeRules.some((rule) => ruleAllows(rule, attributes)) ? { allowed: true, reason: '' } : undefined;
  }
}

function denied(reason: string): Decision {
  return { allowed: false, reason };
}
