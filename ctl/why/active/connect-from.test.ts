import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import t from 'tap';
import { connectFrom } from './connect-from.ts';

/** Runs the command on this host, as in an image that has only these programs. */
function connectWith(t, programs: string[], port: number) {
  const PATH = t.testdir();
  for (const name of programs)
    symlinkSync(execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(), join(PATH, name));
  async function* exec(requests) {
    for await (const { request } of requests) {
      const [program, ...args] = request.value.command;
      const { status, stderr } = spawnSync(program, args, { env: { PATH } });
      yield { response: { $case: 'stderr', value: stderr } };
      yield { response: { $case: 'exit', value: { code: status, message: '' } } };
    }
  }
  return connectFrom({ exec }, { metadata: {}, spec: { containers: [] } }, '127.0.0.1', port);
}

t.test('bash stands in for nc, and an image with neither is not taken for a failed connection', async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  const withBash = ['sh', 'bash', 'timeout'];
  t.equal(await connectWith(t, withBash, port), null);
  await t.rejects(connectWith(t, ['sh'], port), /neither nc nor bash/);
  await once(server.close(), 'close');
  t.match(await connectWith(t, withBash, port), /Connection refused/);
});
