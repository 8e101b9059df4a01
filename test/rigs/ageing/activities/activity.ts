import { type PodFields, pod, workload } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { TestNode } from '../../../harness/test-node.ts';
import type { Cluster } from '../cluster.ts';

/** One activity's part in one round. */
export interface Turn extends Cluster {
  /** For all that the activity creates. No other turn has it. */
  readonly name: string;
  readonly namespace: string;
  /** Where its pods run. */
  readonly node: TestNode;
  /** Applies objects in the namespace. They are deleted when the activity has ended. */
  create(...objects: object[]): Promise<void>;
  kubectl(...args: string[]): Promise<string>;
  /** `kubectl wait --for` */
  waitFor(condition: string, ...objects: string[]): Promise<unknown>;
  /** A failure throws. */
  balsactl(...args: string[]): Promise<string>;
}

/** Something that users do. It checks that what it has created works, since nothing else would leave traces. */
export type Activity = (turn: Turn) => Promise<unknown>;

export const object = (apiVersion: string, kind: string, name: string, fields: object = {}): object => ({
  apiVersion,
  kind,
  metadata: { name },
  ...fields,
});

export const onNode = ({ node }: Turn, fields: PodFields = {}): PodFields => ({
  image: 'balsa.local/demo:v1',
  nodeSelector: { 'kubernetes.io/hostname': node.name },
  terminationGracePeriodSeconds: 1,
  ...fields,
});

export const podOf = (turn: Turn, fields: PodFields = {}): object =>
  pod(turn.name, onNode(turn, fields), { namespace: turn.namespace, labels: { app: turn.name } });

export const workloadOf = (turn: Turn, kind: string, spec: object, fields: PodFields = {}): object =>
  object('apps/v1', kind, turn.name, { spec: workload(turn.name, spec, onNode(turn, fields)).spec });

export const serviceOf = ({ name }: Turn, spec: object = {}): object =>
  object('v1', 'Service', name, { spec: { selector: { app: name }, ports: [{ port: 8080 }], ...spec } });
