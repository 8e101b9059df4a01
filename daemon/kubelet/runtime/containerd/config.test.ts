import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import t from 'tap';

import { renderContainerdConfig, takesLogins, withoutDeprecatedKeys } from './config.ts';
import { mergeDropIns } from './drop-ins.ts';
import { pullEnvironment } from './pull-environment.ts';
import { installedRuntimeHandlers } from './runtime-handlers.ts';

const settings = {
  root: '/r',
  state: '/s',
  socket: '/s/containerd.sock',
  sandboxImage: 'pause',
  cniConfDir: '/c',
  cniBinDir: '/b',
  snapshotter: 'overlayfs',
  systemdCgroup: true,
  restrictOomScoreAdj: false,
  registryConfigDirs: ['/own', '/etc/containerd/certs.d'],
};

t.test("the runtimes of NVIDIA's operator and of KWasm are found off the PATH", async (t) => {
  const root = t.testdir({
    usr: { local: { nvidia: { toolkit: { 'nvidia-container-runtime': '' } } } },
    opt: { kwasm: { bin: { 'containerd-shim-spin-v2': '' } } },
    'nvidia-container-runtime': '',
  });
  t.same(installedRuntimeHandlers(root, root), [
    {
      name: 'nvidia',
      type: 'io.containerd.runc.v2',
      binary: `${root}/usr/local/nvidia/toolkit/nvidia-container-runtime`,
    },
    { name: 'spin', type: `${root}/opt/kwasm/bin/containerd-shim-spin-v2` },
  ]);
});

t.test('image pulls can have a proxy of their own', async (t) => {
  const environment = { HTTPS_PROXY: 'all', CONTAINERD_HTTPS_PROXY: 'pulls', no_proxy: 'a', BALSA_TOKEN: 'b' };
  t.same(pullEnvironment(environment), { HTTPS_PROXY: 'pulls', no_proxy: 'a' });
});

t.test('runtimes that are installed become handlers of containerd', (t) => {
  const directory = t.testdir();
  for (const program of ['crun', 'containerd-shim-runsc-v1']) {
    writeFileSync(join(directory, program), '#!/bin/sh\n');
    chmodSync(join(directory, program), 0o755);
  }
  const runtimeHandlers = installedRuntimeHandlers(`/none::${directory}`, directory);
  t.same(runtimeHandlers, [
    { name: 'crun', type: 'io.containerd.runc.v2', binary: join(directory, 'crun') },
    { name: 'runsc', type: 'io.containerd.runsc.v1' },
  ]);
  const config = renderContainerdConfig({ ...settings, runtimeHandlers });
  t.match(
    config,
    `containerd.runtimes."crun"]
      runtime_type = "io.containerd.runc.v2"
      pod_annotations = ["io.containerd.runc.v2.group"]

      [plugins."io.containerd.grpc.v1.cri".containerd.runtimes."crun".options]
        SystemdCgroup = true
        BinaryName = "${join(directory, 'crun')}"
`,
  );
  t.match(config, 'containerd.runtimes."runsc"]\n      runtime_type = "io.containerd.runsc.v1"\n\n  [');
  t.match(config, 'config_path = "/own:/etc/containerd/certs.d"');
  t.end();
});

t.test('containerd gets no deprecated keys from 2.1 on', async (t) => {
  const rendered = renderContainerdConfig({ ...settings, runtimeHandlers: [] });
  // The second form is that of a merge with drop-ins.
  for (const config of [rendered, stringify(parse(rendered))]) {
    for (const version of [
      '',
      'containerd github.com/containerd/containerd 1.6.20~ds1',
      'containerd/v2 v2.0.5 fb4c30d',
    ])
      t.equal(withoutDeprecatedKeys(config, version), config, version);
    for (const version of ['containerd github.com/containerd/containerd/v2 2.1.9+unknown', 'containerd/v3 v3.0.0']) {
      const { enable_cdi, cni } = parse(withoutDeprecatedKeys(config, version)).plugins['io.containerd.grpc.v1.cri'];
      t.strictSame([enable_cdi, cni.bin_dir, cni.bin_dirs], [undefined, undefined, ['/b']], version);
    }
  }
});

t.test('containerd gets no logins from 2.7 on', async (t) => {
  t.strictSame(['x 1.7.2', 'x v2.4.4', 'x v2.7.0'].map(takesLogins), [true, true, false]);
});

t.test("containerd imports none of the host's files, also with drop-ins", async (t) => {
  const rendered = renderContainerdConfig({ ...settings, runtimeHandlers: [] });
  t.strictSame(parse(rendered).imports, []);
  const runc = '[plugins.cri.containerd.runtimes.runc]\nruntime_path = "/bin/sh"';
  t.strictSame(parse(await mergeDropIns(rendered, { 'a.toml': runc })).imports, []);
});
