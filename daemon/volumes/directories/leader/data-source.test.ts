import t from 'tap';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { sourceBackupAnnotation } from '../../operations/rules/operation.ts';
import { firstFillOf } from './data-source.ts';

const target = { volume: 'pvc-1', node: 'n1', path: '/volumes/pvc-1_shop_data' };
const metadata = { namespace: 'shop', name: 'data', annotations: { [sourceBackupAnnotation]: '0123abcd' } };

const firstFillWith = (spec: PersistentVolumeClaim['spec']) => firstFillOf({} as ApiClient, { metadata, spec }, target);

t.test('a claim gets the backup that its annotation names instead of the files of its data source', async (t) => {
  const { operation } = await firstFillWith({ dataSource: { kind: 'PersistentVolumeClaim', name: 'original' } });
  t.match(operation, { type: 'Restore', backup: '0123abcd' });
});

t.test('a claim that a backup tool restores with the annotation but no data source begins empty', async (t) => {
  t.strictSame(await firstFillWith({}), {});
});
