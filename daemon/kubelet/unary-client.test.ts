import { Server, type sendUnaryData } from '@grpc/grpc-js';
import t from 'tap';
import { isRuntimeError, type RpcCode } from '../host/runtime-error.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { listenGrpc } from './testing/grpc-server.ts';
import { connectUnary } from './unary-client.ts';

const bytes = (value: Buffer) => value;
const echo = { path: '/test/Echo', requestSerialize: bytes, responseDeserialize: bytes };

t.test('calls over a socket whose server comes and goes', async (t) => {
  const directory = temporaryDirectory(t);
  const endpoint = `unix://${directory}/s`;
  const serve = async () => {
    const server = new Server();
    const handle = ({ request }: { request: Buffer }, done: sendUnaryData<Buffer>) => {
      if (`${request}` === 'fail') done({ code: 5, details: '100% gone: ü' });
      else if (`${request}` === 'die') server.forceShutdown();
      else if (`${request}` !== 'hang') done(null, request);
    };
    server.register(echo.path, handle, bytes, bytes, 'unary');
    await listenGrpc(server, endpoint);
    t.teardown(() => server.forceShutdown());
  };
  const client = connectUnary(endpoint);
  const call = (text: string, timeoutMs = 0) => client.call(echo, Buffer.from(text), timeoutMs).then(String);
  const fails = async (result: Promise<string>, code: RpcCode, text = /./) => {
    const error = await result.catch((error) => error);
    t.ok(isRuntimeError(error, code), `${code}: ${error}`);
    t.match(error.message, text);
  };

  await fails(call('a'), 'Unavailable', /ENOENT/);
  await serve();
  t.equal(await call(''), '');
  const large = 'x'.repeat(2 << 20);
  t.ok((await Promise.all([call(large, 600_000), call(large, 2 ** 40)])).every((text) => text === large));
  await fails(call('fail'), 'NotFound', /100% gone: ü/);
  await fails(call('hang', 50), 'DeadlineExceeded');
  for (const signal of [AbortSignal.abort(), AbortSignal.timeout(20)])
    await fails(client.call(echo, Buffer.from('hang'), 0, signal).then(String), 'Canceled');
  await fails(call('die'), 'Unavailable');
  await serve();
  const last = call('again');
  client.close();
  t.equal(await last, 'again', 'a call in flight outlives close');
  await fails(call('a'), 'Unavailable', /closed/);
});
