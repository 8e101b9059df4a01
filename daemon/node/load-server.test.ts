import { join } from 'node:path';
import { build } from 'esbuild';
import t from 'tap';

const serverOnly =
  /^daemon\/(controllers|scheduler|raft|store\/embedded|api\/(server|validation))\/|kubernetes-api\.json|^@peculiar\/x509|^re2js/;

const { metafile } = await build({
  absWorkingDir: join(import.meta.dirname, '../..'),
  entryPoints: ['daemon/main.ts'],
  bundle: true,
  platform: 'node',
  format: 'esm',
  packages: 'external',
  metafile: true,
  write: false,
});

/** Returns the modules that the entry loads at once, each with a chain of imports that leads to it. */
function loadedBy(entry: string): Map<string, string> {
  const importChains = new Map([[entry, entry]]);
  for (const [file, chain] of importChains)
    for (const { path, kind } of metafile.inputs[file]?.imports ?? [])
      if (kind !== 'dynamic-import' && !importChains.has(path)) importChains.set(path, `${chain} > ${path}`);
  return importChains;
}

t.test('neither role loads grpc-js', async (t) => {
  for (const entry of ['daemon/main.ts', 'daemon/node/server-modules.ts'])
    t.equal(loadedBy(entry).get('@grpc/grpc-js'), undefined);
  t.ok(loadedBy('daemon/external-etcd/external-etcd.ts').has('@grpc/grpc-js'));
});

t.test("an agent does not load the server's modules", async (t) => {
  const importChains = loadedBy('daemon/main.ts');
  t.ok(importChains.has('daemon/kubelet/kubelet.ts'));
  t.equal([...importChains].find(([file]) => serverOnly.test(file))?.[1], undefined);
});
