import { join } from 'node:path';
import { build } from 'esbuild';
import t from 'tap';

const serverOnly =
  /^daemon\/(controllers|scheduler|raft|store\/embedded|api\/(server|validation))\/|kubernetes-api\.json|^@peculiar\/x509|^re2js/;

t.test("an agent does not load the server's modules", async (t) => {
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
  const importChains = new Map([['daemon/main.ts', 'daemon/main.ts']]);
  for (const [file, chain] of importChains)
    for (const { path, kind } of metafile.inputs[file]?.imports ?? [])
      if (kind !== 'dynamic-import' && !importChains.has(path)) importChains.set(path, `${chain} > ${path}`);
  t.ok(importChains.has('daemon/kubelet/kubelet.ts'));
  t.equal([...importChains].find(([file]) => serverOnly.test(file))?.[1], undefined);
});
