import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { isConditionTrue, withCondition } from '../../apimachinery/conditions.ts';
import { copyJson, equalJson } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type Resource } from '../../apimachinery/resource.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionCondition,
} from '../../apimachinery/types/apiextensions-v1.ts';
import type { Logger } from '../../lib/logger.ts';
import { workFor } from '../../lib/thread-turns.ts';
import { TimeSlices } from '../../lib/time-slices.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import type { WebhookClient } from '../admission/webhook/webhook-client.ts';
import { selfWrite } from '../bootstrap/bootstrap.ts';
import type { OpenApi } from '../openapi/openapi.ts';
import type { DeleteRequest } from '../registry/deletion-plan.ts';
import type { Registry } from '../registry/registry.ts';
import { selectionOf } from '../registry/selection.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import { cleanupFinalizer } from '../resources/crd-strategy.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { decideNames, type NameClaim, nameClaimOf } from './accepted-names.ts';
import { approvalAnnotation, isProtectedGroup } from './crd-validation.ts';
import { customRows } from './custom-descriptor.ts';
import { schemaOf } from './json-schema.ts';
import { customOpenApi } from './openapi.ts';
import { structuralErrors } from './structural.ts';

const retryMs = 200;

let scopes = 0;

interface Installed {
  /** The spec from which the resource descriptors were built. They are rebuilt when it changes. */
  readonly spec: CustomResourceDefinition['spec'];
  readonly storage: ResourceDescriptor;
  readonly served: readonly ResourceDescriptor[];
  readonly isTerminating: boolean;
  readonly violation: FieldError | undefined;
}

/** The verbs that discovery still offers for a custom resource whose CRD is being deleted. */
const lastVerbs = ['delete', 'deletecollection', 'get', 'list'];

const onlyThisObject = (item: StoredObject): DeleteRequest => ({
  preconditions: { uid: item.borrow().metadata!.uid! },
});

/** The first reason why a schema of the CRD is not structural. */
function firstViolation({ spec }: CustomResourceDefinition): FieldError | undefined {
  return spec.versions.flatMap((version, index) =>
    structuralErrors(schemaOf(version), `spec.versions[${index}].schema.openAPIV3Schema`),
  )[0];
}

/**
 * Serves what CustomResourceDefinitions define: follows them in the cache, keeps their conditions, and adds and removes
 * rows, discovery and OpenAPI as they come and go.
 */
export class CustomResources {
  readonly #registry: Registry;
  readonly #openApi: OpenApi;
  readonly #client: WebhookClient;
  readonly #onRows: (rows: readonly ResourceDescriptor[]) => void;
  readonly #logger: Logger;
  readonly #scope = String(++scopes);
  readonly #installed = new Map<string, Installed>();
  /** The names that CRDs hold, so that reconciling one does not decode the others again. */
  readonly #claims = new WeakMap<StoredObject, NameClaim>();
  /** Group versions whose OpenAPI is out of date. */
  readonly #staleOpenApi = new Set<string>();
  #isDiscoveryStale = false;
  readonly #timers = new Set<NodeJS.Timeout>();
  #dirty = new Set<string>();
  #running: Promise<void> | undefined;
  #stops: (() => void)[] = [];
  #stopped = false;

  /** `onRows` is called with the served resources whenever they change. */
  constructor(
    registry: Registry,
    openApi: OpenApi,
    client: WebhookClient,
    onRows: (rows: readonly ResourceDescriptor[]) => void,
    logger: Logger,
  ) {
    this.#client = client;
    this.#registry = registry;
    this.#openApi = openApi;
    this.#onRows = onRows;
    this.#logger = logger;
  }

  /** Resolves when everything that is defined now is served. */
  async start(): Promise<void> {
    const cache = this.#registry.hub.cacheOf(this.#row());
    const all = (): void => {
      for (const stored of cache.list('')) this.#dirty.add(stored.name);
      for (const name of this.#installed.keys()) this.#dirty.add(name);
    };
    this.#stops = [
      cache.subscribe((events) => {
        for (const { object } of events) this.#dirty.add(object.name);
        inBackground(this.#logger, this.#drain());
      }),
      cache.onReset(() => {
        all();
        inBackground(this.#logger, this.#drain());
      }),
    ];
    all();
    await this.#drain();
  }

  stop(): void {
    this.#stopped = true;
    for (const stop of this.#stops) stop();
    for (const timer of this.#timers) clearTimeout(timer);
  }

  /** Every custom resource that is served, each in its stored version or else its first served one. */
  handles(): readonly Resource[] {
    return [...this.#installed.values()].flatMap(({ served }) => served.slice(0, 1).map(({ handle }) => handle));
  }

  /** Whether the objects of the resource are being removed with its CRD: nothing new is let in then. */
  isTerminating(group: string, resource: string): boolean {
    return isConditionTrue(this.#definition(`${resource}.${group}`)?.status?.conditions, 'Terminating');
  }

  #row(): ResourceDescriptor {
    return this.#registry.require('apiextensions.k8s.io', 'v1', 'customresourcedefinitions');
  }

  #definition(name: string): CustomResourceDefinition | undefined {
    return this.#registry.hub.cacheOf(this.#row()).get(name)?.object as CustomResourceDefinition | undefined;
  }

  #othersInGroup(name: string): NameClaim[] {
    // A CRD is named `<plural>.<group>`.
    const groupOf = (crd: string) => crd.slice(crd.indexOf('.'));
    const group = groupOf(name);
    return this.#registry.hub
      .cacheOf(this.#row())
      .list('')
      .filter(({ key }) => key !== name && groupOf(key) === group)
      .map((stored) =>
        this.#claims.getOrInsertComputed(stored, () => nameClaimOf(stored.object as CustomResourceDefinition)),
      );
  }

  /** One CRD after the other: each may depend on the names of those before. */
  #drain(): Promise<void> {
    this.#running ??= this.#work().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #work(): Promise<void> {
    while (this.#dirty.size > 0 && !this.#stopped) {
      const names = this.#dirty;
      this.#dirty = new Set();
      const slices = new TimeSlices('large');
      for (const name of names) {
        if (slices.isOver()) await slices.yield();
        if (this.#stopped) return;
        workFor(this.#logger);
        try {
          await this.#reconcile(name);
        } catch (error) {
          if (this.#stopped) return;
          if (!isApiError(error, 'Conflict')) {
            this.#logger.warn({ err: error, crd: name }, 'cannot reconcile a CRD; will retry');
          }
          this.#again(name);
        }
      }
      this.#publish();
    }
  }

  #again(name: string): void {
    const timer = setTimeout(
      guarded(this.#logger, () => {
        this.#timers.delete(timer);
        this.#dirty.add(name);
        inBackground(this.#logger, this.#drain());
      }),
      retryMs,
    );
    this.#timers.add(timer);
  }

  async #reconcile(name: string): Promise<void> {
    const crd = this.#definition(name);
    if (crd === undefined) {
      this.#withdraw(name);
      // Names that it held may now go to others.
      for (const other of this.#othersInGroup(name)) if (other.hasConflict) this.#dirty.add(other.name);
      return;
    }
    const installed = this.#installed.get(name);
    const current = installed !== undefined && equalJson(installed.spec, crd.spec) ? installed : undefined;
    const violation = current === undefined ? firstViolation(crd) : current.violation;
    const status = this.#statusOf(crd, violation);
    if (isConditionTrue(status.conditions, 'Established')) await this.#install(crd, current, violation);
    if (!equalJson(status, crd.status)) {
      await this.#updateStatus(name, (next) => {
        next.status = copyJson(status);
        next.metadata.resourceVersion = crd.metadata.resourceVersion!;
      });
    }
    if (crd.metadata.deletionTimestamp !== undefined) await this.#cleanUp(crd);
  }

  /** The names it gets and the conditions that follow. */
  #statusOf(
    crd: CustomResourceDefinition,
    violation: FieldError | undefined,
  ): NonNullable<CustomResourceDefinition['status']> {
    const { accepted, ...decision } = decideNames(crd, this.#othersInGroup(crd.metadata.name!));
    const now = new Date();
    let conditions = (crd.status?.conditions ?? []) as CustomResourceDefinitionCondition[];
    const set = (condition: CustomResourceDefinitionCondition) => {
      conditions = withCondition(conditions, condition, now);
    };
    set({ type: 'NamesAccepted', ...decision });
    const was = isConditionTrue(conditions, 'Established');
    if (decision.status === 'True') {
      set({
        type: 'Established',
        status: 'True',
        reason: 'InitialNamesAccepted',
        message: 'the initial names have been accepted',
      });
    } else if (!was) {
      set({ type: 'Established', status: 'False', reason: 'NotAccepted', message: 'not all names are accepted' });
    }
    if (violation !== undefined) {
      set({
        type: 'NonStructuralSchema',
        status: 'True',
        reason: 'Violations',
        message: `${violation.field}: ${violation.detail}`,
      });
    } else conditions = conditions.filter(({ type }) => type !== 'NonStructuralSchema');
    const approval = crd.metadata.annotations?.[approvalAnnotation] ?? '';
    if (isProtectedGroup(crd.spec.group) && approval !== '') {
      const approved = !approval.startsWith('unapproved');
      set({
        type: 'KubernetesAPIApprovalPolicyConformant',
        status: approved ? 'True' : 'False',
        reason: approved ? 'ApprovedAnnotation' : 'UnapprovedAnnotation',
        message: approved ? `approved in ${approval}` : `not approved: ${JSON.stringify(approval)}`,
      });
    }
    const storage = crd.spec.versions.filter((version) => version.storage).map(({ name }) => name);
    const storedVersions = [...new Set([...(crd.status?.storedVersions ?? []), ...storage])];
    return { ...crd.status, acceptedNames: accepted, conditions, storedVersions };
  }

  async #updateStatus(name: string, change: (crd: CustomResourceDefinition) => void): Promise<void> {
    // A client that sees a condition also finds its effect in discovery.
    this.#publish();
    await this.#registry.writes.update(
      { row: this.#row(), namespace: '', name, subresource: 'status' },
      (current) => {
        const crd = copyJson(current) as CustomResourceDefinition;
        change(crd);
        return crd;
      },
      selfWrite,
    );
  }

  /** `current`: what is installed, if it has the same spec. */
  async #install(
    crd: CustomResourceDefinition,
    current: Installed | undefined,
    violation: FieldError | undefined,
  ): Promise<void> {
    const name = crd.metadata.name!;
    const isTerminating = isConditionTrue(crd.status?.conditions, 'Terminating');
    if (current?.isTerminating === isTerminating) return;
    if (current !== undefined) this.#setInstalled(name, { ...current, isTerminating });
    else {
      const { storage, served } = customRows(crd, this.#scope, this.#client);
      await this.#registry.install(storage, served);
      this.#setInstalled(name, { spec: crd.spec, storage, served, isTerminating, violation });
    }
  }

  #withdraw(name: string): void {
    const installed = this.#installed.get(name);
    if (installed === undefined) return;
    this.#setInstalled(name, undefined);
    this.#registry.withdraw(installed.storage.storage);
    this.#publish();
  }

  #setInstalled(name: string, next: Installed | undefined): void {
    const before = this.#installed.get(name);
    if (next === undefined) this.#installed.delete(name);
    else this.#installed.set(name, next);
    this.#isDiscoveryStale = true;
    if (before?.spec === next?.spec) return;
    for (const { handle } of [...(before?.served ?? []), ...(next?.served ?? [])]) {
      this.#staleOpenApi.add(apiVersionOf(handle));
    }
  }

  /** Brings discovery and OpenAPI up to date with what has been installed or withdrawn since the last call. */
  #publish(): void {
    if (!this.#isDiscoveryStale) return;
    const installed = [...this.#installed].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, one]) => one);
    const ending = new Set(installed.flatMap((one) => (one.isTerminating ? one.served : [])));
    this.#onRows(
      this.#registry.rows.map((row) =>
        ending.has(row) ? { ...row, handle: { ...row.handle, verbs: lastVerbs } } : row,
      ),
    );
    for (const key of this.#staleOpenApi) {
      const [group = '', version = ''] = key.split('/');
      const crds = installed.filter(
        ({ spec, served }) => spec.group === group && served.some(({ handle }) => handle.version === version),
      );
      this.#openApi.setCustom(key, crds.length > 0 ? customOpenApi(crds, group, version) : undefined);
    }
    this.#staleOpenApi.clear();
    this.#isDiscoveryStale = false;
  }

  /** Deletes every object of a CRD that is being deleted, then lets the CRD go. */
  async #cleanUp(crd: CustomResourceDefinition): Promise<void> {
    const name = crd.metadata.name!;
    if (!crd.metadata.finalizers?.includes(cleanupFinalizer)) return;
    const { storage } = this.#installed.get(name) ?? {};
    if (storage === undefined || !isConditionTrue(crd.status?.conditions, 'Established')) {
      await this.#terminating(crd, 'False', 'NeverEstablished', 'resource was never established');
      return;
    }
    await this.#terminating(crd, 'True', 'InstanceDeletionInProgress', 'CustomResource deletion is in progress');
    const query = { selection: selectionOf(storage, {}) };
    const page = await this.#registry.reads.list(query);
    // Every server cleans up. Another may have finished, and a user may have created the CRD and its objects again.
    const fresh = await unlessNotFound(this.#registry.reads.get(this.#row(), '', name));
    if (fresh?.borrow().metadata?.uid !== crd.metadata.uid) return;
    await this.#registry.deleteListed(query, page, onlyThisObject, selfWrite);
    const left = await this.#registry.reads.list(query);
    if (left.items.length > 0) this.#again(name);
    else await this.#terminating(crd, 'False', 'InstanceDeletionCompleted', 'removed all instances');
  }

  /** Says how far the deletion is; a CRD that is `Terminating` no more is let go with the same write. */
  async #terminating(
    crd: CustomResourceDefinition,
    status: 'True' | 'False',
    reason: string,
    message: string,
  ): Promise<void> {
    await this.#updateStatus(crd.metadata.name!, (next) => {
      if (next.metadata.uid !== crd.metadata.uid) return;
      const conditions = withCondition(next.status?.conditions ?? [], { type: 'Terminating', status, reason, message });
      next.status = { ...next.status, conditions };
      if (status === 'True') return;
      next.metadata.finalizers = (next.metadata.finalizers ?? []).filter((one) => one !== cleanupFinalizer);
    }).catch((error: unknown) => {
      if (!isApiError(error, 'NotFound')) throw error;
    });
  }
}
