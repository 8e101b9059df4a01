import t from 'tap';
import type { Errors } from '../field-error.ts';
import { validateResourceQuotaStatus, validateResourceQuotaUpdate } from './quotas.ts';

t.test('an invalid amount that a quota holds already does not keep it from being written', async (t) => {
  const refused = (validate: typeof validateResourceQuotaUpdate, pods: string) => {
    const old = { metadata: {}, spec: { hard: { pods: '1500m' } }, status: { used: { pods: '1500m' } } };
    const errors: Errors = [];
    validate({ ...old, spec: { hard: { pods } }, status: { hard: { pods }, used: { pods } } }, old, errors);
    return errors.map(({ field }) => field);
  };
  t.same(refused(validateResourceQuotaUpdate, '1500m'), []);
  t.same(refused(validateResourceQuotaStatus, '1500m'), []);
  t.same(refused(validateResourceQuotaUpdate, '2500m'), ['spec.hard[pods]']);
  t.same(refused(validateResourceQuotaStatus, '2500m'), ['status.hard[pods]', 'status.used[pods]']);
});
