// Joins what the servers and the Nodes say of their components.
import type {
  Component,
  ComponentReport,
  Member,
  StatusResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { isFailing } from '../apimachinery/balsa/component-report.ts';

export type OfServer<T> = T & { readonly server: string };

/** Returns the items that `pick` finds in the answer of each server, with that server's name. */
export function ofEveryServer<T>(
  reply: StatusResponse,
  answers: ReadonlyMap<bigint, StatusResponse>,
  pick: (answer: StatusResponse) => readonly T[],
): OfServer<T>[] {
  return [...new Set([reply, ...answers.values()])].flatMap((answer) => {
    const server = reply.members.find(({ id }) => id === answer.store?.memberId)?.name || '-';
    return pick(answer).map((item) => ({ server, ...item }));
  });
}

export interface ClusterComponents {
  /** All of the servers', and those of agents that do not run or have a message. `server` names the node. */
  readonly components: readonly OfServer<Component>[];
  readonly total: number;
  readonly failing: readonly OfServer<Component>[];
  readonly notReporting: readonly { readonly node: string; readonly reason: string }[];
}

/** Returns the last known component status of a server that does not answer: its disk failure, if any. */
export const lastWordsOf = ({ diskFailure }: Member): Component[] | undefined =>
  diskFailure === undefined ? undefined : [{ name: 'store', state: 'failed', restarts: 0, message: diskFailure }];

/** A node's total leaves out the parts. One that is too low must not make other nodes' components look stopped. */
function countOf({ total, components }: ComponentReport = { total: 0, components: [] }): number {
  const parts = components.filter(({ name }) => name.includes('/')).length;
  return Math.max(total + parts, components.length);
}

/** The components of every node: as a server says them, or else as the Node has them. */
export function clusterComponents(
  reply: StatusResponse,
  answers: ReadonlyMap<bigint, StatusResponse>,
): ClusterComponents {
  const silent = reply.members.filter(({ id }) => !answers.has(id));
  const ofServers = [
    ...ofEveryServer(reply, answers, (answer) => answer.components),
    ...silent.flatMap((member) => lastWordsOf(member)?.map((one) => ({ server: member.name, ...one })) ?? []),
  ];
  const asked = new Set(ofServers.map(({ server }) => server));
  const down = silent.map(({ name }) => name || '-');
  const others = reply.nodes.filter(({ name }) => !asked.has(name) && !down.includes(name));
  const reported = others.flatMap(
    ({ name, componentReport }) => componentReport?.components.map((one) => ({ ...one, server: name })) ?? [],
  );
  /** A Node names a component that is starting or waiting only when that has lasted. */
  const isStuck = ({ server, name, state }: OfServer<Component>): boolean =>
    state !== 'running' &&
    reply.nodes.some(
      (node) =>
        node.name === server &&
        node.componentReport?.components.some((one) => one.name === name && one.state === state),
    );
  const components = [...ofServers, ...reported];
  return {
    components,
    total: others.reduce((sum, { componentReport }) => sum + countOf(componentReport), ofServers.length),
    failing: components.filter((one) => isFailing(one) || isStuck(one)),
    notReporting: [
      ...down.map((node) => ({ node, reason: 'does not answer' })),
      ...others
        .filter(({ componentReport }) => componentReport === undefined)
        .map(({ name, ready }) => ({
          node: name,
          reason: ready ? 'does not report its components: it may run no balsad' : 'does not report',
        })),
    ],
  };
}
