import t from 'tap';
import { services } from '../../apimachinery/types/resources.ts';
import { denyServiceExternalIps } from './deny-service-external-ips.ts';

const validate = async (now: string[], before?: string[]) =>
  denyServiceExternalIps.validate?.({
    name: 's',
    row: { handle: services },
    object: { spec: { externalIPs: now } },
    old: before && { spec: { externalIPs: before } },
  } as never);

t.test('external IPs may stay or go, but none may come', async (t) => {
  await t.rejects(validate(['192.0.2.1']), /services "s" is forbidden: Use of external IPs is denied/);
  await t.rejects(validate(['192.0.2.1', '192.0.2.2'], ['192.0.2.1']), /forbidden/);
  await t.resolves(validate(['192.0.2.1'], ['192.0.2.1', '192.0.2.2']));
  await t.resolves(validate([]));
});
