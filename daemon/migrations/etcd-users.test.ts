import t from 'tap';
import { MetaUpdate } from '../../proto/generated/balsa/store/store.ts';
import { AuthenticateRequest, PutRequest, RangeRequest } from '../../proto/generated/etcd/messages.ts';
import { createLogger } from '../lib/logger.ts';
import { type RunningStore, startEmbeddedStore } from '../store/embedded/embedded.ts';
import type { EmbeddedStore } from '../store/embedded/embedded-store.ts';
import { authMethods } from '../store/etcd/auth.ts';
import { AuthGate } from '../store/etcd/auth-gate.ts';
import { AuthRecords } from '../store/etcd/auth-records.ts';
import type { Caller } from '../transport/grpc/server.ts';
import { migrate } from './etcd-users.ts';

/** As the first versions wrote them: `al` with the password `pass` may read below `a/`. */
const earlier = {
  'auth/state': { enabled: true, revision: 10, secret: 'Q2LTRYjb8jjXiEs3UpxhjzFS+K9dz3LIe1XhAXb0iFY=' },
  'auth/role/reader': { name: 'reader', permissions: [{ type: 0, key: 'YS8=', rangeEnd: 'YTA=' }] },
  'auth/role/root': { name: 'root', permissions: [] },
  'auth/user/al': {
    name: 'al',
    password: '8zSW7hRVFmj0xH7TbOH6nA==:IkTBw3FYxXvEa0V+k4DRgZdw6z0ss1aYq9+OlufTmWo=',
    roles: ['reader'],
  },
  'auth/user/cert': { name: 'cert', password: '', roles: [] },
  'auth/user/root': {
    name: 'root',
    password: 'Wxtm+t3vWyN+wpM/BZ4+Bg==:YBcNhbl4ZpzOZdDKeSswFki0I3ab2/JscXJm1DCvXSQ=',
    roles: ['root'],
  },
};

const caller = (fields: Partial<Caller>): Caller => ({
  headers: {},
  commonName: undefined,
  gone: new AbortController().signal,
  ...fields,
});

t.test('users and roles of an earlier version go on to count', async (t) => {
  const dataDir = t.testdir();
  const start = (): Promise<RunningStore> =>
    startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, logger: createLogger('test', 'silent') });
  const before = await start();
  const puts = Object.entries(earlier).map(([key, value]) => ({ key, value: Buffer.from(JSON.stringify(value)) }));
  const update = MetaUpdate.encode({ puts, deletes: [], expected: undefined });
  await (before.store as EmbeddedStore).write('meta', update.finish());
  t.ok(new AuthRecords(before.store as EmbeddedStore).enabled(), 'at no moment is it off');
  await before.stop();

  const running = await start();
  t.teardown(() => running.stop());
  const store = running.store as EmbeddedStore;
  const gate = new AuthGate(store);
  const range = (key: string) =>
    Buffer.from(RangeRequest.encode(RangeRequest.fromPartial({ key: Buffer.from(key) })).finish());
  t.throws(() => gate.range(range('a/1'), caller({})), /user name is empty/);
  await migrate({ store });
  await migrate({ store });

  t.equal(gate.records.revision(), 10n);
  t.same(
    gate.records.users().map(({ name, roles, options }) => [name.toString(), roles, options?.noPassword]),
    [
      ['al', ['reader'], false],
      ['cert', [], true],
      ['root', ['root'], false],
    ],
  );
  const authenticate = (name: string, password: string) =>
    authMethods(store, gate).unary!['Authenticate']!(
      Buffer.from(AuthenticateRequest.encode({ name, password }).finish()),
      caller({}),
    );
  await authenticate('root', 'secret');
  await t.rejects(Promise.resolve(authenticate('al', 'wrong')), /authentication failed/);
  await t.rejects(Promise.resolve(authenticate('cert', '')), /authentication failed/);
  const al = caller({ headers: { token: await gate.records.issueToken(gate.records.user('al')!) } });
  gate.range(range('a/1'), al);
  t.throws(() => gate.range(range('b/1'), al), /permission denied/);
  const put = PutRequest.encode(PutRequest.fromPartial({ key: Buffer.from('a/1') })).finish();
  t.throws(() => gate.put(put, al), /permission denied/);
});
