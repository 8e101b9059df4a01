import t from 'tap';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { CertificateEvents, repeatWarningsMs } from './certificate-events.ts';

t.test('an object that is left to cert-manager is warned only until cert-manager has issued its Secret', async (t) => {
  const owner = { metadata: { uid: '1', annotations: { 'cert-manager.io/cluster-issuer': 'acme' } } };
  const request = { hosts: [], retry: [], owners: new Map([[owner, undefined]]) };
  const clock = new ManualClock();
  const secrets = new Map();
  const reasons = [];
  const recorder = { event: (_owner, _type, reason) => reasons.push(reason) };
  const events = new CertificateEvents(recorder, clock, {}, (key) => secrets.get(key));
  const reasonsWith = async (secret) => {
    secrets.set('shop/web', secret);
    await clock.advance(repeatWarningsMs);
    events.report('shop/web', request);
    return reasons.splice(0);
  };
  t.same(await reasonsWith(undefined), ['CertificateNotManaged']);
  t.same(await reasonsWith({ metadata: {} }), ['CertificateNotManaged']);
  t.same(await reasonsWith({ metadata: { annotations: { 'cert-manager.io/certificate-name': 'web' } } }), []);
});
