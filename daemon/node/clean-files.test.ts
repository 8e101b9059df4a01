import { existsSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { loadOrCreatePki, writePair } from '../pki/pki.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { describeFilePlan, findAdministratorFiles, moveCasAside } from './clean-files.ts';

t.test("what balsad has not made is the administrator's, at any depth that the manual names", async (t) => {
  const root = realpathSync(t.testdir({ images: {}, manifests: {}, containerd: { 'certs.d': {} } }));
  const config = configFromArguments(['--data-dir', root, '--node-name', 'n1', '--node-ip', '192.0.2.1']);
  const found = () =>
    Object.fromEntries(
      Object.entries(findAdministratorFiles(root)).map(([kind, paths]) => [kind, paths.map((p) => relative(root, p))]),
    );
  const write = (...names: string[]) => {
    for (const path of names.map((name) => join(root, name))) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, '');
    }
  };
  await loadOrCreatePki(config);
  write('containerd/exit-codes/id');
  write('store/db/1.sst', 'containerd/containerd.log.1', 'kubelet/pods/uid/file', 'pki/kubelet.crt.new', 'audit.log');
  t.same(found(), { files: [], cas: [], links: [] });

  write('balsa.yaml', 'cni/bin/plugin', 'containerd/config.toml.d/a.toml', 'images/a.tar', 'pki/etcd/client.crt');
  write('replaced-2026-01-05T06-00-00.000Z/store/member.json', 'static-pods/a.yaml');
  symlinkSync('/nowhere', join(root, 'history'));
  writePair(join(root, 'pki'), 'ca', await createCa('Example Corp', new Date()));
  t.same(found(), {
    files: [
      'balsa.yaml',
      'cni/bin',
      'containerd/config.toml.d',
      'images',
      'pki/etcd/client.crt',
      'replaced-2026-01-05T06-00-00.000Z',
      'static-pods',
    ],
    cas: ['pki/ca.crt', 'pki/ca.key'],
    links: ['history'],
  });

  const [keptIn] = moveCasAside(root, findAdministratorFiles(root).cas);
  t.same(
    [keptIn, root].map((directory) => existsSync(join(directory, 'pki/ca.key'))),
    [true, false],
  );
});

t.test('the files that go are named', async (t) => {
  const text = describeFilePlan({ kept: [], movedAside: [], links: [], deleted: ['/data/manifests/a.yaml'] });
  t.match(text, /^--clean deletes these files .*:\n {2}\/data\/manifests\/a\.yaml/);
});
