import { once } from 'node:events';
import { createServer } from 'node:net';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ownAddressesOnly } from './far-end.ts';

const client = new FakeClient();
client.seed(pods, pod('own', { nodeName: 'n1' }, {}, { phase: 'Running', podIPs: [{ ip: '127.0.0.3' }] }));
client.seed(pods, pod('other', { nodeName: 'n2' }, {}, { phase: 'Running', podIPs: [{ ip: '127.0.0.4' }] }));
client.seed(pods, pod('ended', { nodeName: 'n1' }, {}, { phase: 'Failed', podIPs: [{ ip: '127.0.0.5' }] }));

for (const leasesDir of [t.testdir({ '127.0.0.3': '' }), undefined])
  t.test(`a node connects only to itself and its pods, by ${leasesDir ? 'its leases' : 'the API'}`, async (t) => {
    const connect = ownAddressesOnly({ nodeName: 'n1', nodeIps: ['127.0.0.2'], leasesDir, client });
    const dial = async (host: string) => {
      const listener = createServer((socket) => socket.destroy()).listen(0, host);
      t.teardown(() => listener.close());
      await once(listener, 'listening');
      (await connect({ host, port: listener.address().port }, new AbortController().signal)).destroy();
    };
    for (const host of ['127.0.0.2', '127.0.0.3']) await t.resolves(dial(host));
    for (const host of ['127.0.0.1', '127.0.0.4', '127.0.0.5', 'localhost'])
      await t.rejects(dial(host), /is not an address of the node n1/);
  });
