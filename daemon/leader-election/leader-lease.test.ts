import t from 'tap';

import { events, leases } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { showLeader } from './leader-lease.ts';

const logger = createLogger('test', 'silent');

t.test('who leads is shown in Leases, and each change in an event', async (t) => {
  const client = new FakeClient();
  const messages = async (): Promise<string[]> =>
    (await client.list(events, { namespace: 'kube-system' })).items.map(({ message }) => message ?? '');
  for (const [turns, node] of ['one', 'two'].entries()) {
    const shown = showLeader(client, node, logger);
    await shown.stop();
    const lease = await client.get(leases, { namespace: 'kube-system', name: 'kube-scheduler' });
    t.match(lease.spec, { holderIdentity: new RegExp(`^${node}_`), leaseTransitions: turns });
    while ((await messages()).length < 2 * (turns + 1)) await new Promise((resolve) => setTimeout(resolve, 5));
    t.match(
      (await messages()).filter((message) => message.startsWith(node)),
      [/ became leader$/, / became leader$/],
    );
  }
});
