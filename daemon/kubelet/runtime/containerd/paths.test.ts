import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { linkSocket, removeSocketNames, socketNamesOf, usesHostNetnsDirectory } from './paths.ts';

t.test('a node with other directories keeps its private layout', async (t) => {
  t.equal(socketNamesOf('/run/b'), undefined);
  t.notOk(usesHostNetnsDirectory('/tmp/b', '/run/b'));
  t.ok(usesHostNetnsDirectory('/mnt/disk', '/run/balsa'));
});

t.test("k3s's name follows our socket until k3s takes it", async (t) => {
  const directory = t.testdir();
  const socket = join(directory, 'socket');
  const names = { own: join(directory, 'own/socket'), k3s: join(directory, 'k3s/containerd/socket') };
  const bind = (path: string, who: string): void => {
    rmSync(path, { force: true });
    writeFileSync(path, who);
  };
  const restart = async (who: string): Promise<string[]> => {
    bind(socket, who);
    await linkSocket(socket, names);
    return [names.own, names.k3s].map((path) => readFileSync(path, 'utf8'));
  };
  t.same(await restart('first'), ['first', 'first']);
  t.same(await restart('second'), ['second', 'second']);
  bind(names.k3s, 'k3s');
  t.same(await restart('third'), ['third', 'k3s']);
  await removeSocketNames(names);
  t.same([existsSync(names.own), existsSync(names.k3s)], [false, true]);
});
