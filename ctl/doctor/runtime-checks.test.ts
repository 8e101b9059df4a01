import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { examineRuntime } from './runtime-checks.ts';

const directory = temporaryDirectory(t);
const socket = join(directory, 'runtime.sock');
const examine = async (docker: boolean, check: string) =>
  (await examineRuntime({ docker, containerRuntimeEndpoint: socket }, '/cni')).find((one) => one.check === check);

t.test('a runtime that is down', async (t) => {
  t.match(await examine(false, 'container runtime'), { verdict: 'failure', found: socket });
  t.match(await examine(true, 'Docker'), { verdict: 'failure', advice: /systemctl start docker/ });
});

t.test("Docker's logs must be readable and limited", async (t) => {
  const info = { ServerVersion: '26.1.5', CgroupDriver: 'systemd', LoggingDriver: 'journald' };
  const LogConfig = { Config: {} };
  const answers = {
    '/info': info,
    '/containers/json': [{ Id: 'c' }],
    '/containers/c/json': { HostConfig: { LogConfig } },
  };
  const server = createServer(({ url }, response) => response.end(JSON.stringify(answers[url.split('?')[0]])));
  await once(server.listen(socket), 'listening');
  t.teardown(() => void server.close());
  t.match(await examine(true, 'Docker'), { verdict: 'ok', found: /^26\.1\.5 .* systemd$/ });
  t.match(await examine(true, 'Docker logs'), { verdict: 'warning', found: /cannot read the driver journald/ });
  info.LoggingDriver = 'json-file';
  t.match(await examine(true, 'Docker logs'), { verdict: 'warning', found: /without a limit/, advice: /max-size/ });
  LogConfig.Config = { 'max-size': '10m' };
  t.match(await examine(true, 'Docker logs'), { verdict: 'ok', found: /10m/ });
});
