// The problems of the store and the API.
import type { StatusResponse } from '../../../proto/generated/balsa/control/v1/control.ts';
import type { StoreFault } from '../../store/store.ts';
import { ofEveryServer } from '../cluster-components.ts';
import { type Problem, runStatus } from '../problem.ts';
import type { ServerFacts, ServerRule } from '../rule.ts';
import { lostNodesOf } from './nodes.ts';
import { pluginDifferences } from './plugin-differences.ts';

export const noQuorumHint =
  'start the other servers; if a majority is lost for good, stop balsad on this one and run balsad --cluster-reset';

export const lacksQuorum = ({ store, members }: StatusResponse): boolean =>
  store?.leaderId === 0n && !store.isExternal && members.length > 1;

/** Compares the servers that answer. */
export const differingPlugins = (reply: StatusResponse, answers: ServerFacts['answers']): string[] =>
  pluginDifferences(ofEveryServer(reply, answers, (answer) => [{ plugins: answer.plugins?.items ?? [] }]));

export const clusterProblem = (
  id: string,
  kind: string,
  summary: string,
  cause: string,
  next = runStatus,
): Problem => ({
  id,
  kind,
  object: { kind: 'Cluster', name: id },
  level: 'down',
  summary,
  cause,
  next,
});

/** Each has the text by which etcd reports it, if there is one. */
const knownFaults: readonly { cause: string; fault?: StoreFault; etcdText?: string }[] = [
  { etcdText: 'alarm:NOSPACE', cause: 'the store has reached its quota (alarm NOSPACE)' },
  { etcdText: 'alarm:CORRUPT', cause: "a member's data is damaged (alarm CORRUPT)" },
  {
    fault: 'DiskFull',
    cause: "the server's disk is full: free space or inodes on it, and writes resume by themselves",
  },
  { fault: 'NoLeader', etcdText: 'etcdserver: no leader', cause: 'the store has no leader' },
  { fault: 'ReadsStalled', cause: 'this server has fallen behind the leader, or does not reach it' },
  { fault: 'NoAnswer', cause: 'the store does not answer' },
];

/** Errors can quote stored objects, an external etcd or a webhook, so only a known fault has a cause. */
function causeOf(errors: string, faults: readonly string[] = []): Pick<Problem, 'cause' | 'quoted'> {
  const causes = knownFaults
    .filter(({ fault, etcdText }) => (fault && faults.includes(fault)) || (etcdText && errors.includes(etcdText)))
    .map(({ cause }) => cause);
  return {
    cause: causes.join('; ') || 'its error can quote stored data, so only balsactl shows it',
    quoted: { text: errors },
  };
}

export const storeRule: ServerRule = {
  name: 'store',
  judge({ reply, answers }) {
    const errors = [...(reply.store?.errors ?? []), reply.apiError].filter(Boolean).join('; ');
    const faults = reply.store?.faults;
    if (!lacksQuorum(reply))
      return errors
        ? [{ ...clusterProblem('store', 'StoreFails', 'The store or the API fails', ''), ...causeOf(errors, faults) }]
        : [];

    const silent = reply.members.filter(({ id }) => !answers.has(id)).map(({ name }) => name);
    const summary = 'The store has no quorum: pods keep running, but nothing can be changed, and no pod moves';
    const why = silent.length > 0 ? { cause: `no answer from ${silent.join(', ')}` } : causeOf(errors, faults);
    return [{ ...clusterProblem('quorum', 'NoQuorum', summary, '', { advice: noQuorumHint }), ...why }];
  },
};

/** `storeRule` has the errors of the server that was asked. A follower with a full disk troubles only its own clients. */
export const otherStoresRule: ServerRule = {
  name: 'other-stores',
  judge({ reply, answers }) {
    if (lacksQuorum(reply)) return [];
    // An alarm is an error of every member, and a server that is not ready has a problem of its own.
    const ownErrors = ({ store, failingChecks }: StatusResponse): string[] =>
      failingChecks.some(({ name }) => name === 'etcd-readiness') || store?.leaderId === 0n
        ? []
        : (store?.errors ?? []).filter((error) => !reply.store?.errors.includes(error));
    return ofEveryServer(reply, answers, (answer) => [
      { errors: ownErrors(answer).join('; '), faults: answer.store?.faults },
    ])
      .filter(({ errors }) => errors !== '')
      .map(({ server, errors, faults }) => ({
        ...clusterProblem(`store/${server}`, 'StoreFails', `The store of server ${server} fails`, ''),
        ...causeOf(errors, faults),
        object: { kind: 'Server', name: server },
        node: server,
      }));
  },
};

export const readinessRule: ServerRule = {
  name: 'readyz',
  judge(facts) {
    const lost = lostNodesOf(facts);
    return ofEveryServer(facts.reply, facts.answers, (answer) => answer.failingChecks)
      .filter(({ server }) => !lost.has(server))
      .map(({ server, name, reason }) => ({
        ...clusterProblem(
          `readyz/${server}/${name}`,
          'ApiNotReady',
          `The API of server ${server} is not ready`,
          `its check ${name} fails`,
        ),
        object: { kind: 'Server', name: server },
        quoted: { log: reason },
        node: server,
      }));
  },
};

export const pluginRule: ServerRule = {
  name: 'plugins',
  judge({ reply, answers }) {
    const cause = differingPlugins(reply, answers).join('; ');
    const next = { command: ['balsactl', 'plugin', 'list'] };
    return cause ? [clusterProblem('plugins', 'PluginsDiffer', 'Plugins differ between the servers', cause, next)] : [];
  },
};
