// Carries out the plans for one replicated volume. Each write carries the resourceVersion that its plan has seen.
import { randomBytes } from 'node:crypto';
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import { classOf, selectedNode } from '../../../apimachinery/volume-match.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { EventRecorder, EventType } from '../../../client/event-recorder.ts';
import type { SharedInformers } from '../../../client/informer.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Mutex } from '../../../lib/mutex.ts';
import { reportsShutdown } from '../../../node-loss/rules/node-loss.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { failed, withOperation } from '../../operations/rules/operation-writes.ts';
import type { ClusterView } from '../rules/cluster-view.ts';
import { overdueAnnotation, secondCopyId } from '../rules/departure.ts';
import { misplacedCopyAnnotation, misplacedCopyOf } from '../rules/misplaced-copy.ts';
import { isReplicated, peerOf, type Replication, replicationOf, withReplication } from '../rules/record.ts';
import { reportOf } from '../rules/report.ts';
import { withNewCopy } from '../rules/transitions.ts';
import { syncPairSecret } from './pair-secret.ts';
import { type CopyNeed, copyNeedOf, copyNeeds, placeCopy, whyCopyCannotMove } from './plan-copy.ts';
import { hasStandbyLostPrimary, planRequest } from './plan-request.ts';
import { planStandby } from './plan-standby.ts';
import type { PrimaryProbes } from './primary-probes.ts';
import { replaceIfTakenOver } from './replace-pods.ts';
import { repointed, withoutStaleReports } from './repoint.ts';

export interface SyncContext {
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly view: ClusterView;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
  readonly probes: PrimaryProbes;
  /** Copies are placed one at a time, because they compete for ports and space. */
  readonly placing: Mutex;
  /** Whether the cluster keeps an API without any one of its servers. */
  survivesServerLoss(): Promise<boolean>;
  recheck(afterMs: number): void;
}

/** Whether a pod or a copy fits a node also depends on objects whose changes are not followed. */
const fitRecheckMs = 15_000;
const repeatWarningMs = 600_000;
const fewServersMessage =
  'The cluster has fewer than three servers, so the loss of a server is not covered: until it returns, nothing fails over, and writes pause if it has a copy. The loss of an agent or of a volume disk is covered';

export class VolumeSync {
  readonly #context: SyncContext;
  /** Why the volume needs a new copy, and since when this leader has seen that. */
  #copyNeed = { state: '', since: 0 };
  /** The last warning of each reason, since several states can last at once. */
  readonly #lastWarnings = new Map<string, { readonly message: string; readonly at: number }>();
  #secretCheckedFor: string | undefined;

  constructor(context: SyncContext) {
    this.#context = context;
  }

  /** Makes at most one change of the volume, which then comes here again. The steps of a failover are first. */
  async sync(volume: PersistentVolume): Promise<void> {
    const record = replicationOf(volume);
    if (record === undefined && isReplicated(volume)) return;

    if (record?.copies.length) {
      if (await this.#repoint(volume, record)) return;
      if (await this.#updateRequest(volume, record)) return;
      await this.#replacePods(volume, record);
      if (await this.#endBackupForSwitch(volume, record)) return;
      if (await this.#markMisplaced(volume, record)) return;
      if (await this.#addCopyIfDue(volume, record)) return;
      await this.#pointClaimAtVolume(volume);
    }
    await this.#checkSecret(volume, record);
    await this.#write(volume, withoutStaleReports(volume, record));
  }

  async #write(volume: PersistentVolume, changed: PersistentVolume): Promise<boolean> {
    if (changed !== volume) await this.#context.client.update(persistentvolumes, changed);
    return changed !== volume;
  }

  async #repoint(volume: PersistentVolume, { primary }: Replication): Promise<boolean> {
    if (!(await this.#write(volume, repointed(volume)))) return false;
    const message = `The copy on node ${primary} has taken over from node ${localPathOf(volume)?.node}`;
    this.#event(volume, 'Normal', 'PrimaryChanged', message);
    const operation = operationOf(volume);
    if (operation !== undefined && operation.step !== 'CleanUp')
      this.#event(volume, 'Warning', `${operation.type}Failed`, message);
    return true;
  }

  async #updateRequest(volume: PersistentVolume, record: Replication): Promise<boolean> {
    const { view, probes, recheck } = this.#context;
    const doesPrimaryAnswer = hasStandbyLostPrimary(volume, record) ? probes.doesAnswer(record.primary) : undefined;
    const { request, cause, obstacle, stopsPods } = planRequest({ volume, record, view, doesPrimaryAnswer });
    if (view.podsOf(volume).some(({ spec }) => !spec.nodeName)) recheck(fitRecheckMs);
    if (obstacle !== undefined) this.#warn(volume, 'FailoverBlocked', `The volume stays where it is: ${obstacle}`);
    if (equalJson(request, record.request)) {
      if (stopsPods) await this.#stopPodsForShutdown(volume, record);
      return false;
    }

    await this.#write(volume, withReplication(volume, { ...record, request }));
    if (request === undefined)
      this.#event(volume, 'Normal', `${record.request?.type}Withdrawn`, `The volume stays on node ${record.primary}`);
    else {
      const type = request.type === 'Failover' ? 'Warning' : 'Normal';
      this.#event(volume, type, `${request.type}Requested`, `Node ${request.to} is to take over, because ${cause}`);
    }
    return true;
  }

  /** A switch waits until no pod uses the volume. A deletion gives the pod its preStop hook and its stop signal. */
  async #stopPodsForShutdown(volume: PersistentVolume, { primary }: Replication): Promise<void> {
    const { client, view } = this.#context;
    const running = view
      .podsOf(volume)
      .filter((pod) => pod.spec.nodeName === primary && !pod.metadata.deletionTimestamp);
    if (running.length === 0 || !reportsShutdown(await client.get(nodes, { name: primary }))) return;

    for (const { namespace, name = '', uid } of running.map(({ metadata }) => metadata)) {
      await unlessNotFound(client.delete(pods, { namespace, name }, { preconditions: { uid } }));
      this.#event(volume, 'Normal', 'PodReplaced', `Deleted pod ${name}, because node ${primary} is shutting down`);
    }
  }

  async #replacePods(volume: PersistentVolume, { primary }: Replication): Promise<void> {
    const { client, view } = this.#context;
    const winner = view.node(primary);
    if (winner === undefined) return;
    for (const pod of view.podsOf(volume)) {
      const { nodeName } = pod.spec;
      if (!nodeName || nodeName === primary || !(await replaceIfTakenOver(client, pod, winner))) continue;
      const message = `Deleted pod ${pod.metadata.name} on node ${nodeName}, because its volumes are now on node ${primary}`;
      this.#event(volume, 'Normal', 'PodReplaced', message);
    }
  }

  /** A backup keeps the volume in use, and may take hours. */
  async #endBackupForSwitch(volume: PersistentVolume, { request }: Replication): Promise<boolean> {
    const operation = operationOf(volume);
    if (request?.type !== 'Switch' || operation?.step !== 'BackUp') return false;
    if (this.#context.view.podsOf(volume).every(({ spec }) => spec.nodeName)) return false;
    const error = `a pod waits for the volume on node ${request.to}`;
    return this.#write(volume, withOperation(volume, failed(operation, error)));
  }

  async #markMisplaced(volume: PersistentVolume, record: Replication): Promise<boolean> {
    const { informers, view, recheck } = this.#context;
    const plan = planStandby(volume, record, view, (member, onlyNode) => {
      const storageClass = informers.informer(storageclasses).lister.get(classOf(member.volume));
      const volumes = informers.informer(persistentvolumes).lister.list();
      return whyCopyCannotMove({ ...member, need: 'misplaced', storageClass, volumes, view, onlyNode });
    });
    if (plan?.obstacle !== undefined) {
      const message = `The pod cannot fail over, because its claims have their second copies on different nodes`;
      this.#warn(volume, 'FailoverLimited', `${message}, and ${plan.obstacle}`);
      recheck(fitRecheckMs);
    }
    return this.#annotate(volume, misplacedCopyAnnotation, plan && JSON.stringify(plan.misplaced));
  }

  async #addCopyIfDue(volume: PersistentVolume, record: Replication): Promise<boolean> {
    const { view, placing, clock, recheck } = this.#context;
    const need = copyNeedOf(volume, record, view);
    const state = `${need}/${peerOf(record, record.primary)?.id}`;
    if (state !== this.#copyNeed.state) this.#copyNeed = { state, since: clock.elapsed() };
    if (need === undefined) return this.#annotate(volume, overdueAnnotation, undefined);

    const leftMs = this.#copyNeed.since + copyNeeds[need].afterMs - clock.elapsed();
    if (leftMs <= 0) return placing.run(() => this.#addCopy(volume, record, need));
    recheck(leftMs);
    return false;
  }

  async #addCopy(volume: PersistentVolume, record: Replication, need: CopyNeed): Promise<boolean> {
    const { client, informers, view, recheck, survivesServerLoss } = this.#context;
    const storageClass = informers.informer(storageclasses).lister.get(classOf(volume));
    const onlyNode = need === 'misplaced' ? misplacedCopyOf(volume, record)?.node : undefined;
    const placeAmong = (volumes: readonly PersistentVolume[]) =>
      placeCopy({ volume, record, need, storageClass, volumes, view, onlyNode });
    // The cache is enough to tell that there is still no place.
    let place = placeAmong(informers.informer(persistentvolumes).lister.list());
    if (typeof place !== 'string') place = placeAmong((await client.list(persistentvolumes)).items);
    if (typeof place === 'string') {
      this.#warn(volume, 'NotProtected', `No node can take a second copy: ${place}`);
      recheck(fitRecheckMs);
      return this.#annotate(volume, overdueAnnotation, secondCopyId(record));
    }

    const { node, path, port, caveat } = place;
    const next = withNewCopy(record, { id: randomBytes(4).toString('hex'), node, path }, port);
    if (next === undefined) return false;
    const written = await client.update(persistentvolumes, withReplication(volume, next));
    this.#event(volume, 'Normal', 'CopyAdded', `Node ${node} gets a copy, because ${copyNeeds[need].text}`);
    if (caveat !== undefined)
      this.#event(volume, 'Warning', 'FailoverLimited', `The volume's pod cannot fail over to node ${node}: ${caveat}`);
    await this.#checkSecret(written, next);
    if (!(await survivesServerLoss())) this.#event(volume, 'Warning', 'FailoverLimited', fewServersMessage);
    return true;
  }

  async #annotate(volume: PersistentVolume, key: string, value: string | undefined): Promise<boolean> {
    const { [key]: old, ...others } = volume.metadata.annotations ?? {};
    if (old === value) return false;
    const annotations = value === undefined ? others : { ...others, [key]: value };
    return this.#write(volume, { ...volume, metadata: { ...volume.metadata, annotations } });
  }

  async #pointClaimAtVolume(volume: PersistentVolume): Promise<void> {
    const { client, informers } = this.#context;
    const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
    const claim = informers.informer(persistentvolumeclaims).lister.get(`${namespace}/${name}`);
    const node = localPathOf(volume)?.node;
    if (claim?.metadata.uid !== uid || (claim?.metadata.annotations?.[selectedNode] ?? node) === node) return;
    const patch = { metadata: { uid, annotations: { [selectedNode]: node } } };
    await unlessNotFound(client.patch(persistentvolumeclaims, { namespace, name }, patch, { type: 'merge' }));
  }

  /** Secrets are not watched. If somebody deletes this one, the node that needs it reports a problem. */
  async #checkSecret(volume: PersistentVolume, record: Replication | undefined): Promise<void> {
    const { client } = this.#context;
    const state = JSON.stringify(record?.copies.map((copy) => [copy.id, reportOf(volume, copy).problem]) ?? []);
    if (state === this.#secretCheckedFor) return;
    // By an outdated record, the current pair's Secret would be deleted.
    const fresh = await client.get(persistentvolumes, { name: keyOf(volume) });
    await syncPairSecret(client, fresh, replicationOf(fresh));
    this.#secretCheckedFor = state;
  }

  /** For a state that lasts. Repeats would use up the claim's share of events. */
  #warn(volume: PersistentVolume, reason: string, message: string): void {
    const at = this.#context.clock.elapsed();
    const last = this.#lastWarnings.get(reason);
    if (last?.message === message && at - last.at < repeatWarningMs) return;
    this.#lastWarnings.set(reason, { message, at });
    this.#event(volume, 'Warning', reason, message);
  }

  #event(volume: PersistentVolume, type: EventType, reason: string, message: string): void {
    const { claimRef } = volume.spec;
    const subject = claimRef ? { apiVersion: 'v1', kind: 'PersistentVolumeClaim', ...claimRef } : volume;
    this.#context.events.event(subject, type, reason, message);
  }
}
