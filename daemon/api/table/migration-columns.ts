import { migratedResource } from '../../apimachinery/storage-migration.ts';
import type { StorageVersionMigration } from '../../apimachinery/types/storagemigration-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { nameColumn, text } from './column.ts';

const states = ['Running', 'Failed', 'Succeeded'];

const stateOf = ({ status }: StorageVersionMigration): string =>
  status?.conditions?.findLast((one) => one.status === 'True' && states.includes(one.type))?.type ?? 'Unknown';

export const migrationColumns: readonly Column<StorageVersionMigration>[] = [
  nameColumn,
  text('Resource', migratedResource),
  text('Status', stateOf),
];
