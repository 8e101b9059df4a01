import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../../../../lib/testing/temporary-directory.ts';
import { endShim, findStrayShims } from './stray-shims.ts';

t.test('a shim is stray when its bundle is gone, and only one of this containerd', async (t) => {
  const bundles = temporaryDirectory(t);
  const [bundle, neighbour] = ['first', 'neighbour'].map((name) => join(bundles, name));
  for (const directory of [bundle, neighbour]) mkdirSync(directory);
  const socket = `${bundle}.sock`;
  const shim = spawn('sh', ['-c', "sh -c 'echo $$; exec sleep 1000'; true", '-address', socket], {
    argv0: 'containerd-shim-test',
    cwd: bundle,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  t.teardown(() => shim.kill('SIGKILL'));
  // Between its fork and its exec, the child looks like a second shim.
  const [child] = await once(shim.stdout, 'data');
  writeFileSync(join(neighbour, 'init.pid'), child);
  t.strictSame(findStrayShims(socket), []);
  rmSync(bundle, { recursive: true });
  t.strictSame(findStrayShims(socket), [], "a shared shim still runs another bundle's container");
  rmSync(neighbour, { recursive: true });
  t.strictSame(findStrayShims(socket), [shim.pid]);
  t.strictSame(findStrayShims('/another.sock'), []);
  const ended = once(shim, 'exit');
  endShim(shim.pid ?? 0);
  await ended;
  t.strictSame(findStrayShims(socket), []);
});
