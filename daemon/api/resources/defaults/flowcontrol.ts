import type { FlowSchema, PriorityLevelConfiguration } from '../../../apimachinery/types/flowcontrol-v1.ts';

export function defaultFlowSchema(schema: FlowSchema): void {
  schema.spec ??= { priorityLevelConfiguration: { name: '' } };
  schema.spec.matchingPrecedence ||= 1000;
  schema.status ??= {};
}

export function defaultPriorityLevel(level: PriorityLevelConfiguration): void {
  level.spec ??= { type: '' };
  level.status ??= {};
  const { exempt, limited } = level.spec;
  if (level.spec.type === 'Exempt' || exempt !== undefined) {
    level.spec.exempt ??= {};
    level.spec.exempt.nominalConcurrencyShares ??= 0;
    level.spec.exempt.lendablePercent ??= 0;
  }
  if (limited !== undefined) {
    limited.nominalConcurrencyShares ??= 30;
    limited.lendablePercent ??= 0;
    const { queuing } = limited.limitResponse ?? {};
    if (queuing !== undefined) {
      queuing.handSize ||= 8;
      queuing.queues ||= 64;
      queuing.queueLengthLimit ||= 50;
    }
  }
}
