import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { ObjectReference } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { EventDetails, EventType } from '../client/event-recorder.ts';
import type { Informer, InformerHandler, InformerOptions } from '../client/informer.ts';
import type { WorkQueue } from '../client/work-queue.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { SuspectedNodes } from '../node-loss/rules/suspected-nodes.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import type { EvictionLimits } from './node/zone-disruption.ts';

/** The cluster options that controllers use. */
export interface ControllerSettings {
  /** PEM bundle published as `kube-root-ca.crt` in every namespace. */
  readonly rootCa: string;
  /** The CA that signs certificate requests of Kubernetes' own signers; absent: they stay unsigned. */
  readonly signingCa?: KeyPair;
  /** Makes a token of these claims with the key of service accounts; absent: Secrets get none. */
  readonly signToken?: ((claims: Record<string, string>) => Promise<string>) | undefined;
  /** Pod networks, one per IP family, such as `10.244.0.0/16`. Empty: nodes get no pod CIDR from us. */
  readonly clusterPodCidrs: readonly string[];
  readonly nodeCidrMaskSizeIpv4: number;
  readonly nodeCidrMaskSizeIpv6: number;
  /** How long a node may go without a sign of life before it is Unknown, in milliseconds. */
  readonly nodeMonitorGraceMs: number;
  /** How long a node that never posted a status may take to do so, in milliseconds. */
  readonly nodeStartupGraceMs: number;
  /** Between two looks at all nodes, in milliseconds. */
  readonly nodeMonitorPeriodMs: number;
  /** If true, a lost node's pods are replaced early, and replicas are spread again after its return. */
  readonly fastFailover: boolean;
  /** With `fastFailover`, the pods of these nodes are not ready endpoints. */
  readonly suspectedNodes: SuspectedNodes;
  readonly evictionLimits: EvictionLimits;
  /** How many finished pods are kept before the oldest are deleted; 0: all. */
  readonly terminatedPodThreshold: number;
  /** The bytes of the storage limit that finished pods may take. */
  readonly terminatedPodBytes: number;
  /** Directory on the nodes below which the local-path provisioner makes volumes. */
  readonly localPathDirectory: string;
  /** If true, no local-path volumes are provisioned. Existing ones are still reclaimed. */
  readonly withoutLocalPath?: boolean;
  /** If true, the provisioner also serves the classes of Rancher's provisioner. */
  readonly k3sNames?: boolean;
  /** Resources the API serves, custom and aggregated ones included, each in one version. */
  readonly resources: () => readonly Resource[];
  /** Group versions of aggregated APIs that cannot be asked now: `resources` may lack theirs. */
  readonly unavailableApis: () => readonly string[];
}

/** A controller's dependencies: its own identity, shared caches, queues that stop with it, and the clock. */
export interface ControllerContext {
  /** The service account name in kube-system, such as `deployment-controller`. */
  readonly name: string;
  readonly client: ApiClient;
  readonly logger: Logger;
  readonly settings: ControllerSettings;
  readonly clock: Clock;
  now(): Date;
  /** The shared cache of a resource. It has synced by the time a reconciler runs. */
  informer<T extends KubernetesObject>(resource: Resource<T>): Informer<T>;
  /** As `informer`, with callbacks until the controller stops. */
  watch<T extends KubernetesObject>(
    resource: Resource<T>,
    handler: InformerHandler<T>,
    options?: InformerOptions,
  ): Informer<T>;
  /** A queue whose keys are handed to `reconcile`, which is retried with back-off when it throws. */
  reconciler(
    name: string,
    workers: number,
    reconcile: (key: string) => Promise<void>,
    workersPerNamespace?: number,
  ): WorkQueue;
  event(
    resource: Resource,
    object: KubernetesObject,
    type: EventType,
    reason: string,
    message: string,
    details?: EventDetails,
  ): void;
  /** Tells the user that the work for an object is slowed, because it is undone again and again. */
  reportLoop(subject: ObjectReference, message: string): void;
  /** Runs when the controller stops, before its queues are drained. */
  onStop(stop: () => void): void;
}

/** One line of the controllers' table. */
export interface ControllerRow {
  /** As kube-controller-manager names it on its command line. */
  readonly name: string;
  /** The service account in kube-system it acts as. */
  readonly identity: string;
  /** Component its events name, where that is not the identity. */
  readonly eventSource?: string;
  /** Keys each of its reconcilers handles at a time. */
  readonly workers: number;
  readonly start: (context: ControllerContext, workers: number) => void;
}
