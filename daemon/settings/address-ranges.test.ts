import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { keepAddressRanges } from './address-ranges.ts';

t.test('the ranges of a cluster stay, but for IPv6 being added', async (t) => {
  const store = new MemoryStore();
  const start = (podCidr: string, serviceCidr: string) =>
    keepAddressRanges(store, { podCidr, serviceCidr }, createLogger('test', 'silent'));
  const [pods, services] = ['10.244.0.0/16', '10.96.0.0/12'];
  await start(pods, services);
  await t.rejects(start('10.244.0.0/15', services), /Start with --pod-cidr 10.244.0.0\/16\. /);
  await t.rejects(start(pods, '10.112.0.0/12'), /Start with --service-cidr 10.96.0.0\/12\. /);
  await start(`${pods},fd00:1::/56`, `${services},fd00:2::/112`);
  await start(`${pods},FD00:1:0::/56`, `${services},fd00:2::/112`);
  await t.rejects(start(pods, services), /Start with --pod-cidr 10.244.0.0\/16,fd00:1::\/56 --service-cidr /);
  await t.rejects(start(`${pods},fd00:3::/56`, `${services},fd00:2::/112`), /cannot be changed/);
});
