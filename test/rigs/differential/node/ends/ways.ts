import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Container, Pod, Probe } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import { defaultImage } from '../images.ts';
import type { EndsNode, Threshold } from './node.ts';
import type { Stage } from './observe.ts';
import { container, controlDirectory, namespace, type owners, type PodChanges, sidecar, waitFor } from './pods.ts';

export interface Target {
  readonly node: EndsNode;
  /** `<way>-<owner>`. */
  readonly name: string;
  readonly pod: Pod;
}

/** One way in which a kubelet ends a pod or its main container. */
export interface Way extends PodChanges {
  /** Default: none, and each kind of controller. */
  readonly owners?: readonly (keyof typeof owners)[];
  /** Its grace period is too short to watch it, so its containers are left to be killed. */
  readonly isAbrupt?: true;
  /** What upstream does depends on chance, so `expectedOn` says what Balsa must do. */
  readonly isUnrecorded?: true;
  /** The condition Ready that a stage has to wait for, because a probe decides it. */
  readonly ready?: Partial<Record<Stage, 'True' | 'False'>>;
  /** The containers that run before it begins. Default: all. */
  readonly running?: readonly string[];
  readonly begin?: (target: Target) => unknown;
}

/** Ways that run at the same time. `act` gets the function that begins them. */
export interface Step {
  readonly ways: Readonly<Record<string, Way>>;
  readonly act?: (node: EndsNode, begin: () => Promise<unknown>) => Promise<unknown>;
}

const keyOf = ({ pod }: Target) => ({ namespace, name: pod.metadata.name! });

const deletion =
  (gracePeriodSeconds?: number) =>
  (target: Target): Promise<unknown> =>
    target.node.client.delete(pods, keyOf(target), { gracePeriodSeconds });

function evict(target: Target): Promise<unknown> {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: keyOf(target) };
  return target.node.client.createSubresource(pods, keyOf(target), 'eviction', {
    ...eviction,
    deleteOptions: { gracePeriodSeconds: 3000 },
  });
}

const setDeadline = (target: Target): Promise<unknown> =>
  target.node.client.patch(pods, keyOf(target), { spec: { activeDeadlineSeconds: 1 } }, { type: 'merge' });

const trigger = ({ name }: Target): void => writeFileSync(join(controlDirectory(name), 'trigger'), '');

const fillEmptyDir = ({ node, pod }: Target): void =>
  writeFileSync(
    join(node.root, 'pods', pod.metadata.uid!, 'volumes/kubernetes.io~empty-dir/scratch/file'),
    Buffer.alloc(1024 * 1024),
  );

const probe = (script: string, more?: Probe): Probe => ({
  exec: { command: ['sh', '-c', script] },
  timeoutSeconds: 3000,
  periodSeconds: 2,
  failureThreshold: 1,
  ...more,
});
const failsOnce = `${waitFor('trigger')}; test -e /ends/gate`;
const exitsCleanly: Way = { owners: ['job'], behaviour: { exitCode: 0 } };
const fewer = ['bare', 'job'] as const;

const storageLimit = {
  resources: { requests: { 'ephemeral-storage': '0' }, limits: { 'ephemeral-storage': '200Ki' } },
};
const withEmptyDir = (sizeLimit?: string): PodChanges => ({
  spec: { volumes: [{ name: 'scratch', emptyDir: { sizeLimit } }] },
  app: {
    volumeMounts: [...container('app').volumeMounts!, { name: 'scratch', mountPath: '/scratch' }],
    ...(sizeLimit === undefined && storageLimit),
  },
  sidecars: sizeLimit === undefined ? storageLimit : {},
});
const stuckHook: Partial<Container> = {
  lifecycle: { preStop: { exec: { command: ['sh', '-c', 'sleep 600 # preStop'] } } },
};

const { lifecycle: _, ...failingInit } = container('init', { work: waitFor('trigger'), exitCode: 1 });

const byOrder: Step['ways'] = {
  deletion: { begin: deletion() },
  'api-eviction': { owners: ['bare', 'statefulset', 'job'], begin: evict },
  deadline: { begin: setDeadline },
  'clean-deletion': { ...exitsCleanly, begin: deletion() },
  'clean-deadline': { ...exitsCleanly, begin: setDeadline },
  'stuck-hook': { owners: ['bare'], isAbrupt: true, app: stuckHook, begin: deletion(3) },
  unready: {
    owners: ['bare'],
    ready: { stopping: 'False' },
    app: { readinessProbe: probe('! grep -q SIGTERM /ends/journal') },
    begin: deletion(),
  },
  'removed-manifest': { owners: ['static'], begin: ({ node, name }) => rmSync(join(node.manifests, `${name}.json`)) },
};

const byItself: Step['ways'] = {
  completion: { owners: ['job'], behaviour: { work: waitFor('trigger'), exitCode: 0 }, begin: trigger },
  failure: {
    owners: fewer,
    spec: { restartPolicy: 'Never' },
    behaviour: { work: waitFor('trigger') },
    begin: trigger,
  },
  'init-failure': {
    owners: ['job'],
    spec: { initContainers: [sidecar('sidecar'), failingInit] },
    running: ['sidecar', 'init'],
    begin: trigger,
  },
  liveness: {
    owners: ['bare', 'statefulset', 'job'],
    app: { livenessProbe: probe(failsOnce, { terminationGracePeriodSeconds: 1000 }) },
    begin: trigger,
  },
  startup: { owners: fewer, app: { startupProbe: probe(failsOnce) }, begin: trigger },
  'empty-dir-limit': { ...withEmptyDir('200Ki'), isAbrupt: true, begin: fillEmptyDir },
  'pod-limit': { ...withEmptyDir(), owners: ['job'], isAbrupt: true, begin: fillEmptyDir },
  'container-limit': {
    owners: ['job'],
    isAbrupt: true,
    app: storageLimit,
    behaviour: { work: `${waitFor('trigger')}; seq 20000; sleep 86400 & wait` },
    begin: trigger,
  },
};

const preemption: Step = {
  ways: { preemption: { app: { resources: { requests: { 'ephemeral-storage': '1Mi' } } } } },
  async act({ client, node }) {
    const requests = { 'ephemeral-storage': node.status!.allocatable!['ephemeral-storage']! };
    const spec = { nodeName: node.metadata.name, priorityClassName: 'system-cluster-critical', restartPolicy: 'Never' };
    const fields = { ...spec, image: defaultImage, requests, container: { command: ['sleep', '0'] } };
    await client.create(pods, pod('critical', fields, { namespace: 'kube-system' }));
  },
};

const whileAway: Step = {
  ways: {
    'deletion-while-away': { owners: ['bare', 'statefulset'], begin: deletion() },
    'forced-while-away': { owners: ['bare'], begin: deletion(0), isAbrupt: true },
    'rejection-after-restart': {
      owners: ['bare'],
      isAbrupt: true,
      isUnrecorded: true,
      spec: { nodeSelector: { suitable: 'yes' } },
      begin: ({ node: { client, node } }) =>
        client.patch(
          nodes,
          { name: node.metadata.name! },
          { metadata: { labels: { suitable: 'no' } } },
          { type: 'merge' },
        ),
    },
  },
  act: (node, begin) => node.killAndRestart(async () => void (await begin())),
};

const shutdown: Step = {
  ways: {
    shutdown: {},
    'clean-shutdown': exitsCleanly,
    'critical-shutdown': { owners: ['daemonset'], spec: { priorityClassName: 'system-node-critical' } },
  },
  act: (node) => eventually('the kubelet listens for a shutdown', node.announceShutdown),
};

const fillDisk: Step['act'] = async (node) => node.fillDisk();

/** CI runs these nodes side by side, because a kubelet under pressure evicts one pod after the other. */
export const nodePlans: Readonly<Record<string, { readonly threshold: Threshold; readonly steps: readonly Step[] }>> = {
  ordinary: {
    threshold: 'hard',
    steps: [{ ways: { ...byOrder, ...byItself } }, preemption, whileAway, shutdown],
  },
  soft: { threshold: 'soft', steps: [{ ways: { 'soft-eviction': {} }, act: fillDisk }] },
  hard: { threshold: 'hard', steps: [{ ways: { 'hard-eviction': { isAbrupt: true } }, act: fillDisk }] },
};
