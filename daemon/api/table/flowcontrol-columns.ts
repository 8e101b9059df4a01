import type { FlowSchema, PriorityLevelConfiguration } from '../../apimachinery/types/flowcontrol-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, nameColumn, orNone, text } from './column.ts';

export const flowSchemaColumns: readonly Column<FlowSchema>[] = [
  nameColumn,
  text('PriorityLevel', ({ spec }) => spec.priorityLevelConfiguration.name),
  text('MatchingPrecedence', ({ spec }) => spec.matchingPrecedence ?? 0),
  text('DistinguisherMethod', ({ spec }) => orNone(spec.distinguisherMethod?.type)),
  ageColumn,
  text('MissingPL', ({ status }) => {
    const dangling = status?.conditions?.find(({ type }) => type === 'Dangling');
    return dangling === undefined ? '?' : (dangling.status ?? '');
  }),
];

export const priorityLevelColumns: readonly Column<PriorityLevelConfiguration>[] = [
  nameColumn,
  text('Type', ({ spec }) => spec.type),
  text('NominalConcurrencyShares', ({ spec }) => spec.limited?.nominalConcurrencyShares ?? '<none>'),
  text('Queues', ({ spec }) => spec.limited?.limitResponse?.queuing?.queues ?? '<none>'),
  text('HandSize', ({ spec }) => spec.limited?.limitResponse?.queuing?.handSize ?? '<none>'),
  text('QueueLengthLimit', ({ spec }) => spec.limited?.limitResponse?.queuing?.queueLengthLimit ?? '<none>'),
  ageColumn,
];
