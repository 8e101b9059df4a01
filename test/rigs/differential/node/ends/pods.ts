import type { KubernetesObject, Resource } from '../../../../../daemon/apimachinery/resource.ts';
import { workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Container, PodSpec } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import {
  daemonsets,
  jobs,
  pods,
  replicasets,
  statefulsets,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { defaultImage } from '../images.ts';
import { hostPaths } from '../lab.ts';

export const namespace = 'default';

/** Where a pod's containers write their `journal`, and look for the files `trigger` and `gate`. */
export const controlDirectory = (name: string): string => `${hostPaths}/ends/${name}`;

export const waitFor = (file: string): string => `until test -e /ends/${file}; do sleep 0.5; done`;

interface Behaviour {
  readonly exitCode?: number;
  /** What it does while it has no signal. */
  readonly work?: string | undefined;
  /** How long it takes to stop once the gate is open. */
  readonly seconds?: number;
}

/** A container that has a preStop hook, and ends after SIGTERM only once the gate is open. So no fact depends on the machine's speed. */
export function container(name: string, { exitCode = 0, work, seconds = 0 }: Behaviour = {}): Container {
  const note = (what: string): string => `echo ${name} ${what} >> /ends/journal`;
  const exit = `${note('exits')}; exit ${exitCode}`;
  const trap = `trap '${note('SIGTERM')}; ${waitFor('gate')}; sleep ${seconds}; ${exit}' TERM`;
  return {
    name,
    image: defaultImage,
    command: ['sh', '-c', `${trap}; ${note('starts')}; ${work ?? 'sleep 86400 & wait'}; ${exit}`],
    lifecycle: { preStop: { exec: { command: ['sh', '-c', note('preStop')] } } },
    volumeMounts: [{ name: 'ends', mountPath: '/ends' }],
  };
}

export const sidecar = (name: string, behaviour?: Behaviour): Container => ({
  ...container(name, behaviour),
  restartPolicy: 'Always',
});

export interface Owner {
  /** Undefined: a file in the node's manifest directory. */
  readonly resource?: Resource<KubernetesObject>;
  readonly spec?: Partial<PodSpec>;
  object(name: string, spec: PodSpec): KubernetesObject;
}

const barePod: Owner['object'] = (name, spec) =>
  ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, labels: { app: name } }, spec }) as KubernetesObject;

const job: Owner['object'] = (name, spec) => {
  const { metadata, spec: own } = workload(name, {}, spec);
  const podFailurePolicy = { rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] }] };
  return { metadata, spec: { template: own.template, backoffLimit: 5, podFailurePolicy } } as KubernetesObject;
};

const controller: Owner['object'] = (name, spec) => workload(name, {}, spec);

export const owners = {
  bare: {
    resource: pods,
    spec: { initContainers: [sidecar('sidecar'), sidecar('last-sidecar', { seconds: 1 })] },
    object: barePod,
  },
  replicaset: { resource: replicasets, object: controller },
  statefulset: { resource: statefulsets, object: controller },
  daemonset: { resource: daemonsets, object: controller },
  job: { resource: jobs, spec: { restartPolicy: 'Never' }, object: job },
  static: { object: barePod },
} as const satisfies Record<string, Owner>;

/** What a way to end changes in the pod. */
export interface PodChanges {
  readonly spec?: Partial<PodSpec>;
  readonly app?: Partial<Container>;
  readonly sidecars?: Partial<Container>;
  readonly behaviour?: Behaviour;
}

/** The pod's own grace period is 4000 s. Every other is a smaller multiple of 1000 s, or a few seconds. */
export function podSpecOf(name: string, nodeName: string, owner: Owner, changes: PodChanges): PodSpec {
  const spec = { initContainers: [sidecar('sidecar')], ...owner.spec, ...changes.spec };
  return {
    nodeName,
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 4000,
    ...spec,
    initContainers: spec.initContainers.map((one) => ({ ...one, ...changes.sidecars })),
    containers: [{ ...container('app', { exitCode: 3, ...changes.behaviour }), ...changes.app }],
    volumes: [{ name: 'ends', hostPath: { path: controlDirectory(name) } }, ...(spec.volumes ?? [])],
  };
}
