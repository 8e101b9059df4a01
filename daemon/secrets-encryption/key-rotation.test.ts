import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { createLogger } from '../lib/logger.ts';
import { encryptedStore } from '../store/encryption/encrypted-store.ts';
import { aesCbc, identityTransformer, Keyring } from '../store/encryption/transformer.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { overlayStore } from '../store/overlay-store.ts';
import type { Member, Store } from '../store/store.ts';
import type { KeyExchange } from './key-exchange.ts';
import { keyFileOf } from './key-file.ts';
import { rotateSecretsKey } from './key-rotation.ts';
import { type KeySet, mergeKeys, noKeys } from './key-set.ts';
import { SecretsKeys } from './secrets-keys.ts';
import { countByKey } from './stored-secrets.ts';

t.setTimeout(300_000);
const logger = createLogger('test', 'silent');
const pathOf = (name: string) => Buffer.from(`/registry/secrets/default/${name}`);
const read = async (store: Store, name: string) => (await store.range({ key: pathOf(name) })).kvs[0]?.value.toString();
const write = (store: Store, name: string, value = name) => store.put({ key: pathOf(name), value: Buffer.from(value) });
const memberOf = (id: number): Member => ({
  id: BigInt(id),
  name: `n${id}`,
  peerUrls: ['https://127.0.0.1:1'],
  clientUrls: [],
  isLearner: false,
});

/** Three servers of a cluster that has 20 plain Secrets. `beforeStep` runs before each exchange and each rewrite. */
async function cluster(t: Test, beforeStep: (step: string) => unknown = () => {}) {
  const directory = t.testdir();
  const members = [0, 1, 2].map(memberOf);
  const raw = new MemoryStore();
  const names = Array.from({ length: 20 }, (_, i) => `s${i}`);
  for (const name of names) await write(raw, name);
  const restart = (id: number, encryptionProviderConfig = '') =>
    new SecretsKeys({ dataDir: join(directory, `n${id}`), encryptionProviderConfig });
  const servers = [0, 1, 2].map((id) => restart(id));
  const store = overlayStore(raw, {
    members: async () => [...members],
    async txn(request) {
      await beforeStep('rewrite');
      return raw.txn(request);
    },
  });
  const exchange: KeyExchange = async ({ id }, keys) => {
    await beforeStep(keys === undefined ? 'ask' : 'give');
    const server = servers[Number(id)]!;
    if (keys !== undefined) server.add(keys);
    return { keys: server.set, hasProviderConfig: server.hasProviderConfig };
  };
  const rotate = async (id = 0) => {
    for await (const _ of rotateSecretsKey({ store, keys: servers[id]!, exchange }, new AbortController().signal));
  };
  const viewOf = (keys: SecretsKeys) => encryptedStore(raw, keys, logger);
  const keysInUse = async () => [...(await countByKey(raw)).keys()];
  return { directory, raw, names, members, servers, restart, rotate, viewOf, keysInUse };
}

t.test('wherever a rotation is cut off, every server reads every Secret, and the next one finishes', async (t) => {
  let stepsLeft = Number.POSITIVE_INFINITY;
  const { names, restart, rotate, viewOf, keysInUse } = await cluster(t, () => {
    if (stepsLeft-- <= 0) throw new Error('cut off');
  });
  for (let steps = 0; steps < 12; steps++) {
    stepsLeft = steps;
    await t.rejects(rotate(steps % 3), /cut off/);
    const views = [0, 1, 2].map((id) => viewOf(restart(id)));
    for (const [id, view] of views.entries()) await write(view, names[id]!);
    for (const view of views) t.same(await Promise.all(names.map((name) => read(view, name))), names);
  }
  stepsLeft = Number.POSITIVE_INFINITY;
  await Promise.all([rotate(0), rotate(1)]);
  const [active, ...others] = [0, 1, 2].map((id) => restart(id).set.active);
  t.same(others, [active, active], 'two at once agree');
  t.same(await keysInUse(), [active]);
});

t.test('what changes during a rotation is not undone', async (t) => {
  let changed: Promise<unknown> | undefined;
  const { raw, servers, rotate, viewOf } = await cluster(t, (step) => {
    if (step === 'rewrite')
      changed ??= Promise.all([write(raw, 's0', 'newer'), raw.deleteRange({ key: pathOf('s1') })]);
    return changed;
  });
  await rotate();
  t.equal(await read(viewOf(servers[2]!), 's0'), 'newer');
  t.match(await read(raw, 's0'), /^k8s:enc:aesgcm:v1:balsa-1-/);
  t.equal(await read(raw, 's1'), undefined);
});

t.test('no key is used while a server joins', async (t) => {
  const { members, servers, rotate } = await cluster(t, (step) => {
    if (step === 'give' && members.length === 3) members.push(memberOf(3));
  });
  await t.rejects(rotate(), /a server is joining/);
  t.same(new Set(servers.map(({ set }) => set.active)), new Set(['']));
});

t.test("a user's configuration wins, and what Balsa's keys encrypted stays readable", async (t) => {
  const { raw, servers, restart, rotate, viewOf } = await cluster(t);
  await rotate();
  servers[1] = restart(1, '/etc/own.yaml');
  const keyring = new Keyring([aesCbc('mine', Buffer.alloc(32)), identityTransformer]);
  const view = encryptedStore(viewOf(servers[1]), { keyringOf: () => keyring }, logger);
  await write(view, 'own');
  const stored = await read(raw, 'own');
  t.match(stored, /^k8s:enc:aescbc:v1:mine:/);
  t.same([await read(view, 'own'), await read(view, 's0')], ['own', 's0']);
  await t.rejects(rotate(), /n1 runs with --encryption-provider-config/);
  servers[1] = restart(1);
  await t.rejects(rotate(), /but 1, whose key no server has \(default\/own\)/);
  t.equal(await read(raw, 'own'), stored);
});

t.test('a damaged key file is refused, without being quoted', async (t) => {
  const { directory, restart, rotate } = await cluster(t);
  await rotate();
  const texts = {
    hush: /not JSON: copy the file/,
    '{"format":2}': /format 2/,
    '{"format":1,"keys":[null]}': /damaged/,
  };
  for (const [text, message] of Object.entries(texts)) {
    writeFileSync(keyFileOf(join(directory, 'n0')), text);
    t.throws(() => restart(0), message);
  }
});

t.test('merging keys is commutative, associative and idempotent', async (t) => {
  const names = ['balsa-1-00000000', 'balsa-2-00000000', 'balsa-2-ffffffff', 'balsa-10-00000000'];
  const keySet = fc
    .shuffledSubarray(names)
    .map((some): KeySet => ({ format: 1, active: some[1] ?? '', keys: some.map((name) => ({ name, secret: name })) }));
  const same = (a: KeySet, b: KeySet) => JSON.stringify(a) === JSON.stringify(b);
  const holds = (a: KeySet, b: KeySet, c: KeySet) =>
    same(mergeKeys(mergeKeys(a, b), c), mergeKeys(mergeKeys(c, b), a)) && same(mergeKeys(a, a), mergeKeys(noKeys, a));
  await t.resolves(fc.assert(fc.property(keySet, keySet, keySet, holds)));
});
