import { existsSync, lstatSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { recordingLogger } from '../lib/testing/recording-logger.ts';
import { kubeletLinkOf, linkKubeletDirectory, unlinkKubeletDirectory } from './customary-link.ts';

function host(t: Test, files: Parameters<Test['testdir']>[0]) {
  const directory = t.testdir(files);
  const link = { path: join(directory, 'kubelet'), target: join(directory, 'balsa/kubelet') };
  const { logger, lines: warnings } = recordingLogger();
  return { link, warnings, start: () => linkKubeletDirectory(link, logger), clean: () => unlinkKubeletDirectory(link) };
}

t.test('only the default data directory has a link', async (t) => {
  t.same(kubeletLinkOf('/var/lib/balsa/'), { path: '/var/lib/kubelet', target: '/var/lib/balsa/kubelet' });
  t.equal(kubeletLinkOf('/var/lib/balsa-2'), undefined);
});

for (const [title, files] of Object.entries({
  nothing: () => ({}),
  'an empty directory': () => ({ kubelet: {} }),
  'our link, whose target was deleted': (t: Test) => ({ kubelet: t.fixture('symlink', 'balsa/kubelet') }),
}))
  t.test(`${title} becomes the link`, async (t) => {
    const { link, warnings, start, clean } = host(t, files(t));
    await start();
    await start();
    t.equal(readlinkSync(link.path), 'balsa/kubelet');
    writeFileSync(join(link.path, 'file'), '');
    await clean();
    t.same([existsSync(link.path), readdirSync(link.target), warnings], [false, ['file'], []]);
  });

for (const [title, files, warns] of [
  ["another kubelet's directory", () => ({ kubelet: { cpu_manager_state: '{}' } }), 1],
  ['a link to an empty one', (t: Test) => ({ other: {}, kubelet: t.fixture('symlink', 'other') }), 1],
  ['a link to a disk that is not mounted', (t: Test) => ({ kubelet: t.fixture('symlink', 'disk/kubelet') }), 1],
  ["the administrator's link to ours", (t: Test) => ({ kubelet: t.fixture('symlink', './balsa/kubelet') }), 0],
  ['the target of ours', (t: Test) => ({ kubelet: {}, balsa: { kubelet: t.fixture('symlink', '../kubelet') } }), 0],
] as const)
  t.test(`${title} stays`, async (t) => {
    const { link, warnings, start, clean } = host(t, files(t));
    const before = lstatSync(link.path);
    await start();
    await clean();
    t.has(lstatSync(link.path), { ino: before.ino, ctimeMs: before.ctimeMs });
    t.equal(warnings.length, warns);
  });

t.test('a kubelet that has followed the link keeps it, and ours does not start', async (t) => {
  const { link, start, clean } = host(t, {});
  await start();
  writeFileSync(join(link.path, 'cpu_manager_state'), '');
  await t.resolves(start(), "a hostPath's FileOrCreate is no kubelet");
  writeFileSync(join(link.path, 'cpu_manager_state'), '{"policyName":"none"}');
  await t.rejects(start(), /another kubelet has used/);
  await clean();
  t.ok(existsSync(link.path));
});
