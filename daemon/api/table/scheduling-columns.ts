import type { RuntimeClass } from '../../apimachinery/types/node-v1.ts';
import type { PriorityClass } from '../../apimachinery/types/scheduling-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, integer, nameColumn, text } from './column.ts';

export const priorityClassColumns: readonly Column<PriorityClass>[] = [
  nameColumn,
  integer('Value', ({ value }) => value ?? 0),
  { name: 'Global-Default', type: 'boolean', priority: 0, cell: ({ globalDefault }) => globalDefault ?? false },
  ageColumn,
  text('PreemptionPolicy', ({ preemptionPolicy }) => preemptionPolicy ?? ''),
];

export const runtimeClassColumns: readonly Column<RuntimeClass>[] = [
  nameColumn,
  text('Handler', ({ handler }) => handler),
  ageColumn,
];
