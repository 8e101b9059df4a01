import type { CustomResourceDefinition } from '../../apimachinery/types/apiextensions-v1.ts';
import type { APIService } from '../../apimachinery/types/apiregistration-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, createdAtColumn, nameColumn, text } from './column.ts';

export const customResourceDefinitionColumns: readonly Column<CustomResourceDefinition>[] = [
  nameColumn,
  text('Scope', ({ spec }) => spec?.scope ?? ''),
  text('Versions', ({ spec }) =>
    (spec?.versions ?? [])
      .filter(({ served }) => served)
      .map(({ name, storage }) => (storage ? `${name}(storage)` : name))
      .sort()
      .join(),
  ),
  createdAtColumn,
  text('Group', ({ spec }) => spec?.group ?? '', true),
  text('Kind', ({ spec }) => spec?.names?.kind ?? '', true),
  text('ShortNames', ({ spec }) => spec?.names?.shortNames?.join() ?? '', true),
  {
    name: 'Established',
    type: 'boolean',
    priority: 1,
    cell: ({ status }) => (status?.conditions ?? []).some((one) => one.type === 'Established' && one.status === 'True'),
  },
];

export const apiServiceColumns: readonly Column<APIService>[] = [
  nameColumn,
  text('Service', ({ spec }) => {
    const service = spec?.service;
    return service === undefined ? 'Local' : `${service.namespace}/${service.name}`;
  }),
  text('Available', ({ status }) => {
    const available = status?.conditions?.find(({ type }) => type === 'Available');
    if (available === undefined) return 'Unknown';
    return available.status === 'True' ? 'True' : `${available.status} (${available.reason ?? ''})`;
  }),
  ageColumn,
];
