// Small valid objects for tests. Namespaced ones are in `default`.

import type { Container, Node, NodeSpec, Pod, PodSpec, PodStatus, PodTemplateSpec } from '../types/core-v1.ts';
import type { LabelSelector, ObjectMeta } from '../types/meta-v1.ts';

/** Fields of a pod's spec, and shortcuts for its only container. */
export interface PodFields extends Partial<PodSpec> {
  readonly image?: string;
  readonly requests?: Record<string, string>;
  readonly container?: Partial<Container>;
}

export function podSpec({ image = 'app:1', requests, container, ...spec }: PodFields = {}): PodSpec {
  return { containers: [{ name: 'main', image, ...(requests && { resources: { requests } }), ...container }], ...spec };
}

export const pod = (name: string, fields: PodFields = {}, metadata: ObjectMeta = {}, status?: PodStatus): Pod => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, namespace: 'default', ...metadata },
  spec: podSpec(fields),
  ...(status && { status }),
});

export const podTemplate = (app: string, fields: PodFields = {}): PodTemplateSpec => ({
  metadata: { labels: { app } },
  spec: podSpec(fields),
});

/** A Deployment, ReplicaSet, StatefulSet or DaemonSet whose pods have the label `app=<name>`. */
export const workload = <Spec extends object>(
  name: string,
  spec: Spec,
  fields: PodFields = {},
): { metadata: ObjectMeta; spec: Spec & { selector: LabelSelector; template: PodTemplateSpec } } => ({
  metadata: { name, namespace: 'default' },
  spec: { selector: { matchLabels: { app: name } }, template: podTemplate(name, fields), ...spec },
});

export interface NodeFields extends NodeSpec {
  readonly labels?: Record<string, string>;
  readonly annotations?: Record<string, string>;
  readonly capacity?: Record<string, string>;
}

/** A Ready node with 4 cores and 8 GiB. */
export function node(name: string, { labels, annotations, capacity: given, ...spec }: NodeFields = {}): Node {
  const capacity = { cpu: '4', memory: '8Gi', pods: '110', ...given };
  return {
    metadata: { name, labels: { 'kubernetes.io/hostname': name, ...labels }, ...(annotations && { annotations }) },
    spec,
    status: {
      capacity,
      allocatable: capacity,
      conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady' }],
    },
  };
}
