import { getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import t from 'tap';
import { allowSlowLinks, connectTimeoutFor } from './slow-links.ts';

t.test('an address outlasts a round trip of a second, and a timeout outlasts the address', async (t) => {
  allowSlowLinks();
  const attemptMs = getDefaultAutoSelectFamilyAttemptTimeout();
  t.ok(attemptMs > 2000, 'also with one lost SYN');
  t.equal(connectTimeoutFor('server.example', 2000), attemptMs + 2000);
  for (const address of ['192.0.2.1', '2001:db8::1']) t.equal(connectTimeoutFor(address, 2000), 2000);
});
