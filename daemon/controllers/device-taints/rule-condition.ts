import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { Condition } from '../../apimachinery/types/meta-v1.ts';

export interface RuleFacts {
  /** The pods that the rule has yet to evict, or would evict with the effect `NoExecute`. */
  readonly pending: readonly Pod[];
  readonly evicted: number;
  readonly publishedDevices: number;
  readonly allocatedDevices: number;
}

type Verdict = Pick<Condition, 'status' | 'reason' | 'message'>;

const counted = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`;

function verdictOf(effect: string, { pending, evicted, publishedDevices, allocatedDevices }: RuleFacts): Verdict {
  const namespaces = new Set(pending.map(({ metadata }) => metadata.namespace)).size;
  const where = `evicted in ${counted(namespaces, 'namespace', 'different namespaces')}`;
  if (effect === 'None') {
    const message = [
      `${counted(publishedDevices, 'published device')} selected.`,
      `${counted(allocatedDevices, 'allocated device')} selected.`,
      `${counted(pending.length, 'pod')} would be ${where} if the effect was NoExecute.`,
      'This information will not be updated again. Recreate the DeviceTaintRule to trigger an update.',
    ].join(' ');
    return { status: 'False', reason: 'NoEffect', message };
  }
  if (effect !== 'NoExecute')
    return { status: 'False', reason: 'OtherEffect', message: 'Eviction only happens for the NoExecute effect.' };
  if (pending.length === 0) return { status: 'False', reason: evicted > 0 ? 'Completed' : 'NotStarted', message: '' };
  const message = `${counted(pending.length, 'pod needs', 'pods need')} to be ${where}.`;
  return { status: 'True', reason: 'PodsPendingEviction', message };
}

/** The condition `EvictionInProgress` of a DeviceTaintRule, in upstream's words. */
export function evictionCondition(effect: string, facts: RuleFacts): Verdict {
  const verdict = verdictOf(effect, facts);
  if (facts.evicted === 0) return verdict;
  const tally = `${counted(facts.evicted, 'pod')} evicted since starting the controller.`;
  return { ...verdict, message: `${verdict.message} ${tally}`.trim() };
}
