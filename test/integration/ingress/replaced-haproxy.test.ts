import { once } from 'node:events';
import { createServer } from 'node:http';
import t from 'tap';
import { Haproxy } from '../../../daemon/haproxy/haproxy.ts';
import { noRouting } from '../../../daemon/haproxy/routing.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { ManualClock } from '../../../daemon/lib/testing/manual-clock.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';

if (inPrivateNetwork(t, import.meta.url)) {
  await t.test('a change of the routes ends long requests after 30 minutes, but a restart does not', async (t) => {
    const directory = temporaryDirectory(t);
    const clock = new ManualClock();
    const logger = createLogger('haproxy', 'error');
    const options = { dataDir: directory, runDir: directory, trustedProxies: [], proxyProtocol: false, onLost() {} };
    let haproxy = new Haproxy({ ...options, clock, logger });
    const pod = createServer().listen(9000, '127.0.0.1');
    t.teardown(async () => {
      await haproxy.stop();
      pod.close();
    });

    const owner = { kind: 'Ingress', metadata: { namespace: 'a', name: 'a' } };
    const routeTo = (id: string) => {
      const to = { id, protocol: 'http', endpoints: [{ address: '127.0.0.1', port: 9000 }] };
      const route = {
        owner,
        port: 80,
        host: '*',
        path: { type: 'prefix', value: '/' },
        conditions: [],
        action: { to },
      };
      return haproxy.apply(
        { ...noRouting, listeners: [{ owner, port: 80, tls: false }], routes: [route] },
        { metricsPort: 0, defaultCertificate: '', endpointsOf: ({ endpoints }) => endpoints },
      );
    };
    const beginRequest = async () => {
      const outcome = fetch('http://127.0.0.1/', { headers: { connection: 'close' } }).then(
        ({ status }) => status,
        () => 'closed',
      );
      const [, response] = await once(pod, 'request');
      return { outcome, response };
    };

    await routeTo('first');
    const [kept, ended] = [await beginRequest(), await beginRequest()];
    haproxy.release();
    haproxy = new Haproxy({ ...options, clock, logger });
    await routeTo('first');
    clock.advance(60 * 60_000);
    kept.response.end();
    t.equal(await kept.outcome, 200);

    await routeTo('second');
    const current = await beginRequest();
    clock.advance(30 * 60_000);
    t.equal(await ended.outcome, 'closed');
    current.response.end();
    t.equal(await current.outcome, 200, 'the serving process stays');

    const outdated = await beginRequest();
    await routeTo('third');
    haproxy.release();
    // The timers of the first clock are lost, like those of a balsad that has stopped.
    const nextClock = new ManualClock();
    nextClock.advance(clock.now() - nextClock.now() + 20 * 60_000);
    haproxy = new Haproxy({ ...options, clock: nextClock, logger });
    await routeTo('third');
    nextClock.advance(10 * 60_000);
    t.equal(await outdated.outcome, 'closed', 'a restart does not extend the 30 minutes');
  });
}
