// The problem that a component's row of `balsactl status` stands for.
import type { StatusProblem } from '../../daemon/apimachinery/balsa/status-problem.ts';
import type { Component } from '../../proto/generated/balsa/control/v1/control.ts';
import type { OfServer } from '../cluster/member-status.ts';

/** Matches `<component>: <message>` of the warnings that announce harm. Other warnings describe a choice of the owner's. */
const urgentWarnings = /^((api\/storage-limit|api\/fairness|disks): warning|volume-backups\/inconsistent:)/;
/** Every server reports the same of these. */
const clusterWide = /^(api\/storage-limit$|settings\/)/;
/** Their parts are named `<namespace>/<name>`, after the objects of users. */
const withNamespacedParts = ['volume-backups', 'helm'];
/** Their messages can quote a chart's values, a manifest or an object, and so a Secret. */
const quotingUsers = ['helm', 'manifests', 'plugins'];

/** The error of a program that did not start quotes its log. */
export const withoutLog = (message: string): string => message.replace(/; (\S+) ends with: .*/s, '; see $1');

export const isUrgentWarning = ({ name, state, message }: Component): boolean =>
  state === 'running' && urgentWarnings.test(`${name}: ${message}`);

export const isFailingDisk = ({ name, state }: Component): boolean => name === 'disks' && state === 'unhealthy';

/** Leaves out the backups and tasks that fail because the repository does. */
export function withoutConsequences<Row extends Component>(failing: readonly Row[]): readonly Row[] {
  const repository = failing.find(({ name }) => name === 'volume-backups/repository');
  return failing.filter((one) => !repository || one === repository || !one.name.startsWith('volume-backups/'));
}

export function problemOfComponent(component: OfServer<Component>, lostNodes: readonly string[]): StatusProblem {
  const { server, name, state, message, isOfLeader } = component;
  const [row = '', namespace, object] = name.split('/');
  const isWarning = state === 'running';
  const place = isOfLeader || clusterWide.test(name) ? '' : `${server}/`;
  const words = message.split(/[^\w.-]+/).map((word) => word.replace(/\.$/, ''));
  return {
    id: `${isWarning ? 'warning' : 'component'}/${place}${name}`,
    summary: `The component ${name} on ${server} ${isWarning ? 'has a warning' : `is ${state}`}`,
    cause: quotingUsers.includes(row) ? undefined : withoutLog(message),
    next: 'run balsactl status',
    namespace: withNamespacedParts.includes(row) && object !== undefined ? namespace : undefined,
    isWarning,
    mayFollowLostNode: lostNodes.some((node) => words.includes(node)),
  };
}
