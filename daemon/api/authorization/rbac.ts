import type { Identity } from '../../apimachinery/identity.ts';
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  Role,
  RoleBinding,
  RoleRef,
  Subject,
} from '../../apimachinery/types/rbac-v1.ts';
import { CachePerOwner, cacheBytes, jsonBytes } from '../../lib/bounded-cache.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import type { CacheEvent, ResourceCache } from '../watchcache/resource-cache.ts';
import type { Attributes, Authorizer, Decision } from './authorizer.ts';
import { ruleAllows } from './policy-rule.ts';

export interface RbacCaches {
  readonly roles: ResourceCache;
  readonly roleBindings: ResourceCache;
  readonly clusterRoles: ResourceCache;
  readonly clusterRoleBindings: ResourceCache;
}

interface Binding {
  readonly roleRef: RoleRef;
  /** Empty for a ClusterRoleBinding. */
  readonly namespace: string;
  readonly name: string;
  /** The one of its subjects under which it is indexed. */
  readonly subject: Subject;
}

const maxMemoKey = 512;

/** In a review any part may hold any text: no two questions may read alike. The object's name is left out. */
function memoKey({ verb, path, resource: what }: Attributes): string {
  return JSON.stringify(
    what === undefined ? [verb, path] : [verb, what.group, what.resource, what.subresource, what.namespace],
  );
}

/**
 * RBAC from the watch caches. Bindings are indexed by subject (and namespace), so a decision looks only at the caller's own
 * bindings; decisions are remembered until a role or binding changes.
 */
export class RbacAuthorizer implements Authorizer {
  readonly #caches: RbacCaches;
  /** `namespace\nsubject` to bindings, by the binding's key. */
  readonly #index = new Map<string, Map<string, Binding>>();
  #memo = new CachePerOwner<Identity, Decision>(cacheBytes.medium);

  constructor(caches: RbacCaches) {
    this.#caches = caches;
    for (const cache of [caches.roleBindings, caches.clusterRoleBindings]) {
      cache.subscribe((events) => this.#onBindings(events));
      cache.onReset(() => this.#rebuild());
    }
    for (const cache of [caches.roles, caches.clusterRoles]) {
      cache.subscribe(() => this.#forget());
      cache.onReset(() => this.#forget());
    }
    this.#rebuild();
  }

  authorize(attributes: Attributes): Decision {
    const { identity } = attributes;
    const key = memoKey(attributes);
    const name = ` ${attributes.resource?.name ?? ''}`;
    if (key.length + name.length > maxMemoKey) return this.#decide(attributes);
    const memo = this.#memo.of(identity);
    if (memo === undefined) return this.#decide(attributes);
    let decision = memo.get(key) ?? memo.get(key + name);
    if (decision === undefined) {
      let dependsOnName = false;
      decision = this.#decide(attributes, (rule) => {
        if (rule.resourceNames?.length) dependsOnName ||= ruleAllows({ ...rule, resourceNames: [] }, attributes);
      });
      memo.set(dependsOnName ? key + name : key, decision, jsonBytes(decision));
    }
    return decision;
  }

  /** Every rule that applies to `identity` in `namespace` (and cluster-wide), and what could not be resolved. */
  rulesFor(identity: Identity, namespace: string): { rules: PolicyRule[]; errors: string[] } {
    const rules: PolicyRule[] = [];
    const errors: string[] = [];
    this.#visit(
      identity,
      namespace,
      (rule) => {
        rules.push(rule);
        return false;
      },
      errors,
    );
    return { rules, errors };
  }

  /** The rules of a role reference as seen from `namespace`; undefined when there is no such role. */
  rulesOf(roleRef: RoleRef, namespace: string): readonly PolicyRule[] | undefined {
    const stored =
      roleRef.kind === 'ClusterRole'
        ? this.#caches.clusterRoles.get(roleRef.name)
        : this.#caches.roles.get(`${namespace}/${roleRef.name}`);
    if (stored === undefined) return undefined;
    return (stored.object as ClusterRole | Role).rules ?? [];
  }

  #decide(attributes: Attributes, onRule?: (rule: PolicyRule) => void): Decision {
    const errors: string[] = [];
    const binding = this.#visit(
      attributes.identity,
      attributes.resource?.namespace ?? '',
      (rule) => {
        onRule?.(rule);
        return ruleAllows(rule, attributes);
      },
      errors,
    );
    if (binding !== undefined) return { allowed: true, reason: allowedBy(binding) };
    return {
      allowed: false,
      reason: errors.length === 0 ? '' : `RBAC: ${errors.length === 1 ? errors[0] : `[${errors.join(', ')}]`}`,
    };
  }

  /** Calls `visit` for each rule until it says true, and returns the binding that led to that rule. */
  #visit(
    identity: Identity,
    namespace: string,
    visit: (rule: PolicyRule) => boolean,
    errors: string[],
  ): Binding | undefined {
    const subjects = [`u:${identity.name}`, ...identity.groups.map((group) => `g:${group}`)];
    const scopes = namespace === '' ? [''] : ['', namespace];
    for (const scope of scopes) {
      for (const subject of subjects) {
        for (const binding of this.#index.get(`${scope}\n${subject}`)?.values() ?? []) {
          const rules = this.rulesOf(binding.roleRef, binding.namespace);
          if (rules === undefined) {
            const kind = binding.roleRef.kind === 'ClusterRole' ? 'clusterrole' : 'role';
            errors.push(`${kind}.rbac.authorization.k8s.io ${JSON.stringify(binding.roleRef.name)} not found`);
            continue;
          }
          for (const rule of rules) if (visit(rule)) return binding;
        }
      }
    }
    return undefined;
  }

  #forget(): void {
    this.#memo = new CachePerOwner(cacheBytes.medium);
  }

  #rebuild(): void {
    this.#index.clear();
    for (const cache of [this.#caches.roleBindings, this.#caches.clusterRoleBindings]) {
      for (const stored of cache.list('')) this.#add(stored);
    }
    this.#forget();
  }

  #onBindings(events: readonly CacheEvent[]): void {
    for (const event of events) {
      if (event.previous !== undefined) this.#remove(event.previous);
      if (event.type !== 'DELETED') this.#add(event.object);
    }
    this.#forget();
  }

  #add(stored: StoredObject): void {
    const object = stored.object as ClusterRoleBinding | RoleBinding;

    for (const subject of object.subjects ?? []) {
      const key = `${stored.namespace}\n${subjectKey(subject, stored.namespace)}`;
      const bindings = this.#index.getOrInsertComputed(key, () => new Map());
      bindings.set(stored.key, { roleRef: object.roleRef, namespace: stored.namespace, name: stored.name, subject });
    }
  }

  #remove(stored: StoredObject): void {
    for (const subject of (stored.object as ClusterRoleBinding | RoleBinding).subjects ?? []) {
      const key = `${stored.namespace}\n${subjectKey(subject, stored.namespace)}`;
      const bindings = this.#index.get(key);
      bindings?.delete(stored.key);
      if (bindings?.size === 0) this.#index.delete(key);
    }
  }
}

function subjectKey(subject: Subject, namespace: string): string {
  switch (subject.kind) {
    case 'Group':
      return `g:${subject.name}`;
    case 'ServiceAccount':
      return `u:system:serviceaccount:${subject.namespace || namespace}:${subject.name}`;
    default:
      return `u:${subject.name}`;
  }
}

/** Describes the binding that allowed a request, for reviews and the audit log. */
function allowedBy({ name, namespace, roleRef, subject }: Binding): string {
  const binding = namespace === '' ? `ClusterRoleBinding "${name}"` : `RoleBinding "${name}/${namespace}"`;
  const who = subject.kind === 'ServiceAccount' ? `${subject.name}/${subject.namespace || namespace}` : subject.name;
  return `RBAC: allowed by ${binding} of ${roleRef.kind} "${roleRef.name}" to ${subject.kind} "${who}"`;
}
