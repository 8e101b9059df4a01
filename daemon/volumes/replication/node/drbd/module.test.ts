import t from 'tap';
import { type DrbdFacts, drbdProblem, releaseIn } from './module.ts';

const ready: DrbdFacts = {
  version: '8.4.11',
  helper: '/sbin/drbdadm',
  missingPackages: [],
  kernel: '6.8.0-1-generic',
  osRelease: '',
};
const withoutModule = (osRelease: string) => ({ version: undefined, osRelease });

t.test('a host is told what it lacks for replicated volumes', async (t) => {
  t.equal(drbdProblem(ready), undefined);
  for (const [facts, expected] of [
    [withoutModule('ID=linuxmint\nID_LIKE="ubuntu debian"'), /install linux-modules-extra-6.8.0-1-generic$/],
    [withoutModule('ID="rocky"\nID_LIKE="rhel centos fedora"'), /kmod-drbd84/],
    [withoutModule('ID=other\nVARIANT_ID=rhel'), /CONFIG_BLK_DEV_DRBD/],
    [{ version: '9.2.14' }, /version 9.2.14, and only/],
    [{ helper: '/usr/local/bin/fence' }, /unknown helper/],
    [{ version: undefined, missingPackages: ['xfsprogs'] }, /no drbd module.*install xfsprogs$/],
  ] as const)
    t.match(drbdProblem({ ...ready, ...facts }), expected);
});

t.test('DRBD 9 is recognized in its compatibility mode, loaded or not', async (t) => {
  const loaded = 'version: 8.4.11 (api:1/proto:86-101)';
  const installed = (release: string) =>
    `filename:       drbd.ko\nversion:        8.4.11\ndescription:    drbd - Distributed Replicated Block Device v${release}\n`;
  t.equal(releaseIn(`${loaded}\nsrcversion: 96ED19D4C144624490A9AB1\n`), '8.4.11');
  t.equal(releaseIn(`${loaded} (compat 8.4) core: 9.3.4\nGIT-hash: 1\n`), '9.3.4');
  t.equal(releaseIn(installed('8.4.11')), '8.4.11');
  t.equal(releaseIn(installed('9.3.4')), '9.3.4');
  t.equal(releaseIn(''), undefined);
});
