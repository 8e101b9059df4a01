import type { Lease } from '../../apimachinery/types/coordination-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, nameColumn, text } from './column.ts';

export const leaseColumns: readonly Column<Lease>[] = [
  nameColumn,
  text('Holder', ({ spec }) => spec?.holderIdentity ?? ''),
  ageColumn,
];
