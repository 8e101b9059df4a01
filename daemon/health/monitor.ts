// Runs the rules inside a server, when the notifier or a scrape of the metrics asks. Only the leader judges objects.
import { ControlService, type StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { isApiError } from '../apimachinery/api-error.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { pollUntil } from '../lib/retry.ts';
import { callNode, type NodeAccess } from '../rpc/call-node.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import { judgeCluster, type ListSource, type Verdict } from './judge.ts';
import type { ServerFacts, Source } from './rule.ts';
import { type Server, serverStatus } from './server-status.ts';

const peerTimeoutMs = 10_000;
const syncTimeoutMs = 10_000;
/** A watch that works gets a bookmark each minute. */
const staleAfterMs = 150_000;

/** The transform for the informers of sources that have `keep`. */
export const keptPartOf = <T extends KubernetesObject>(object: T, source: Source<T>): T => source.keep!(object);

/**
 * `whole` are the controllers' informers, and `kept` have the transform `keptPartOf`. An informer cannot be stopped
 * alone, so a custom resource, which may be uninstalled, is read from the watch cache. So are Secrets.
 */
export function fromInformers(
  { whole, kept }: Record<'whole' | 'kept', SharedInformers>,
  client: ApiClient,
  clock: Clock = systemClock,
): ListSource {
  const started = new Set<unknown>();
  return async (source) => {
    const { fieldSelector, definition, keep = (object) => object } = source;
    if (fieldSelector !== undefined || definition === '') {
      const list = await client
        .list(source, { resourceVersion: '0', ...(fieldSelector && { fieldSelector }) })
        .catch((error: unknown) => {
          if (!isApiError(error) || error.code !== 404) throw error;
        });
      return list?.items.map((item) => ({ ...keep(item), kind: source.kind })) ?? [];
    }

    const informers = source.keep ? kept : whole;
    const informer = informers.informer(source);
    // It waits for all informers of the leader, and rejects when the lead is lost. The wait below notices both.
    if (!started.has(informer)) informers.start().catch(() => undefined);
    started.add(informer);
    if (!(await pollUntil(() => informer.hasSynced(), { intervalMs: 100, timeoutMs: syncTimeoutMs })))
      throw new Error(`the leader has not read the ${source.resource} yet`);
    if (clock.elapsed() - (informer.lastHeardAt ?? 0) > staleAfterMs)
      throw new Error(`the leader's watch of ${source.resource} has delivered nothing for minutes`);
    return informer.lister.list();
  };
}

export interface MonitorOptions {
  readonly server: Server;
  /** An administrator within this process. */
  readonly caller: RestCaller;
  readonly access: NodeAccess;
  /** Undefined unless the leader's components run. */
  readonly objects: ListSource | undefined;
}

export type Observe = () => Promise<Verdict & { readonly facts: ServerFacts }>;

export async function observe({ server, caller, access, objects }: MonitorOptions): ReturnType<Observe> {
  const list = objects ?? (() => Promise.reject(new Error("the leader's components do not run")));
  const { reply, judgement } = await serverStatus(server, caller, {}, list);
  const answers = new Map([[reply.store!.memberId, reply]]);
  const ask = async (member: StatusResponse['members'][number]): Promise<void> => {
    const request = { withoutWorkloads: true };
    answers.set(
      member.id,
      await callNode(access, member, ControlService.status, request, { timeoutMs: peerTimeoutMs }),
    );
  };
  // The rules report a member without an answer.
  await Promise.allSettled(reply.members.filter(({ id }) => !answers.has(id)).map(ask));
  const facts = { now: Date.now(), reply, answers };
  return { ...judgeCluster(facts, judgement), facts };
}
