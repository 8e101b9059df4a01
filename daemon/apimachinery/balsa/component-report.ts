// The report on its components' health that a node writes to its Node object.
import type { ComponentStatus } from '../../lib/components/component.ts';
import * as shape from '../../lib/report-shape.ts';
import { findCondition } from '../conditions.ts';
import type { Node } from '../types/core-v1.ts';

/** True while a component fails. It does not taint the node. */
export const componentsCondition = 'ComponentsDegraded';

/** A `ComponentReport` in JSON. The kubelet writes it together with the condition. */
export const componentsAnnotation = 'balsa.io/components';

export interface ComponentReport {
  /** The number of components, without their parts and the leader's components. */
  readonly total: number;
  /** The components that do not run or have a message. All others run. */
  readonly components: readonly ComponentStatus[];
}

export const isFailing = ({ state }: { readonly state: string }): boolean =>
  state === 'failed' || state === 'unhealthy';

/** A report leaves out what passes within moments, so a component that is still starting in it is stuck. */
export const failuresIn = (report: ComponentReport | undefined): ComponentStatus[] =>
  report?.components.filter(({ state }) => state !== 'running') ?? [];

/** Every change of a Node goes to all nodes. */
export const maxMessageLength = 500;
/** More than the table has, with the parts that a node reports. */
const maxComponents = 150;

const componentShape = shape.fields<Omit<ComponentStatus, 'neededNode' | 'isAdvisory' | 'isOfLeader'>>({
  // A part can be named after a file.
  name: shape.text(maxMessageLength),
  state: shape.name(20) as shape.Shape<ComponentStatus['state']>,
  restarts: shape.integer(0, 2 ** 31 - 1),
  message: shape.text(maxMessageLength),
  kind: shape.optional(shape.name(63)),
  cause: shape.optional(shape.text(maxMessageLength)),
});

const reportShape = shape.fields<ComponentReport>({
  total: shape.integer(0, 1000),
  components: shape.list(componentShape, maxComponents),
});

/** Returns the report that the node wrote last, however old it is. A node replaces one that is malformed. */
export const lastComponentReportOf = ({ metadata }: Node): ComponentReport | undefined =>
  shape.tryParseReport(metadata.annotations?.[componentsAnnotation], reportShape);

/** Returns the report if it is current. That of a node which is silent is not. */
export function componentReportOf(node: Node): ComponentReport | undefined {
  const ready = findCondition(node.status?.conditions, 'Ready');
  const condition = findCondition(node.status?.conditions, componentsCondition);
  if (ready === undefined || ready.status === 'Unknown' || condition === undefined) return undefined;
  return lastComponentReportOf(node);
}

/** The reason of the condition DiskPressure while a disk that pods need fails. The node is then not short of space. */
export const failingDiskReason = 'KubeletHasFailingDisk';
