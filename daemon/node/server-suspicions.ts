import { systemClock } from '../lib/clock.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { followLeaderSuspicions } from '../node-loss/verdicts/leader-suspicions.ts';
import { createReachabilityJudge } from './agent.ts';
import { systemUser } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

export function startLeaderSuspicions(
  { leader, informers, controllers, reachability }: NodeNeeds<'leader' | 'informers' | 'controllers' | 'reachability'>,
  context: NodeContext,
): Stoppable {
  const { config, logger, onStop } = context;
  let judge = reachability;
  // A server that runs no pods has no judge yet. The agent's judge is better, because it knew the previous leader alive.
  if (!config.role.includes('agent')) {
    const own = createReachabilityJudge(leader.clientFor(systemUser('kube-proxy')), context);
    onStop(() => own.stop());
    judge = own;
  }
  return followLeaderSuspicions({
    judge,
    informers,
    suspected: controllers.suspectedNodes,
    clock: systemClock,
    logger,
  });
}
