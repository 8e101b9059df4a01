import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { kubernetesVersion } from '../../../daemon/lib/version.ts';
import { findProgram, programPath } from './programs.ts';

const root = t.testdir({ old: {}, current: {} });
const [old, current] = [join(root, 'old'), join(root, 'current')];
const install = (directory, version) =>
  writeFileSync(join(directory, 'kube-apiserver'), `#!/bin/sh\necho Kubernetes ${version}\n`, { mode: 0o755 });
install(old, 'v1.34.3');
install(current, kubernetesVersion.replace(/\d+$/, '7'));

t.test('a program of another release is passed over on the PATH', async (t) => {
  delete process.env['BALSA_KUBERNETES_BIN'];
  process.env['PATH'] = `${old}:${current}:${process.env['PATH']}`;
  t.equal(programPath('kube-apiserver'), join(current, 'kube-apiserver'));
});

t.test('a directory with another release is refused', async (t) => {
  process.env['BALSA_KUBERNETES_BIN'] = old;
  t.equal(findProgram('kube-apiserver'), undefined);
  t.throws(() => programPath('kube-apiserver'), /is missing: .*old\/kube-apiserver is of v1\.34\.3$/);
});
