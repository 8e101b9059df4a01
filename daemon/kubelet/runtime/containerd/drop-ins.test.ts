import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import t from 'tap';
import { createLogger } from '../../../lib/logger.ts';
import { type DropIns, mergeDropIns, startWithDropIns } from './drop-ins.ts';
import { describeUnknownKeys } from './unknown-keys.ts';

const cri = 'plugins."io.containerd.grpc.v1.cri"';
const base = `# Generated
version = 2
[${cri}.containerd]
default_runtime_name = "runc"
runtimes.runc = { runtime_type = "io.containerd.runc.v2", runtime_path = "/bin/sh", options = { SystemdCgroup = true } }
`;

t.test('files are merged key by key, and numbers keep their type', async (t) => {
  const merged = await mergeDropIns(base, {
    'a.toml': `version = 2\nratio = 1.0\ncount = 1\n[${cri}.containerd.runtimes.own]\nruntime_type = "io.containerd.runc.v2"`,
    'b.toml': 'count = 2',
  });
  t.match(merged, 'ratio = 1.0\ncount = 2\n');
  const runtime = { options: { SystemdCgroup: true } };
  t.match(parse(merged), {
    plugins: { 'io.containerd.grpc.v1.cri': { containerd: { runtimes: { runc: runtime, own: runtime } } } },
  });
});

t.test('every version of the format gives the same configuration', async (t) => {
  const handler = 'containerd.runtimes.own = { runtime_type = "io.containerd.runsc.v1" }';
  const pulls = 'max_concurrent_downloads = 7\nregistry.config_path = "/certs"';
  const expected = parse(await mergeDropIns(base, { 'a.toml': `version = 2\n[${cri}]\n${handler}\n${pulls}` }));
  t.match(expected, { version: 2, plugins: { 'io.containerd.grpc.v1.cri': { max_concurrent_downloads: 7 } } });
  for (const [version, text] of [
    [1, `[plugins.cri]\n${handler}\n${pulls}`],
    [3, `[plugins.'io.containerd.cri.v1.runtime']\n${handler}\n[plugins.'io.containerd.cri.v1.images']\n${pulls}`],
  ] as const)
    for (const line of [`version = ${version}\n`, ''])
      t.strictSame(parse(await mergeDropIns(base, { 'a.toml': line + text })), expected, `${version}: ${line}`);
});

t.test("the server plugins of version 4 become version 2's tables", async (t) => {
  const text = `version = 4
[plugins]
'io.containerd.server.v1.metrics'.address = "127.0.0.1:1338"
'io.containerd.server.v1.grpc-tcp' = { tls_ca = "/ca", max_recv_message_size = 1 }
'io.containerd.cri.v1.runtime'.enable_selinux = true`;
  const same = `metrics.address = "127.0.0.1:1338"
grpc = { tcp_tls_ca = "/ca", max_recv_message_size = 1 }
${cri}.enable_selinux = true`;
  t.strictSame(
    parse(await mergeDropIns(base, { 'a.toml': text })),
    parse(await mergeDropIns(base, { 'a.toml': same })),
  );
});

t.test('keys that containerd has not understood are named', async (t) => {
  const defaults = `version = 3\n[plugins.'io.containerd.cri.v1.runtime']\nenable_selinux = false\n`;
  const printed = { defaults, dump: `${defaults}[plugins.'io.containerd.no.v1.such']\nkey = 1` };
  const describe = (text: string) => describeUnknownKeys(base, { 'a.toml': text }, printed);
  t.equal(await describe(`[${cri}]\nEnable_SELinux = true\nruntime_root = ""`), undefined);
  t.equal(await describe(base), undefined, 'a copy of our own keys');
  t.match(await describe('[plugins.cri]\nenable_selinx = true'), /a\.toml: \S+enable_selinx\. /);
  t.match(await describe("[plugins.'io.containerd.no.v1.such']\nkey = 1"), /a\.toml: \S+such\.key\. /);
});

t.test('a bad file is named, and the last good ones run', async (t) => {
  const directory = t.testdir({ 'config.toml.d': { 'a.toml': '\uFEFFa = 1\r\n', 'a.toml~': '[', '.#a.toml': '[' } });
  const file = join(directory, 'config.toml.d/b.toml');
  let running: string[] = [];
  let refused = /refused/;
  const start = async (dropIns: DropIns): Promise<void> => {
    if (refused.test(await mergeDropIns(base, dropIns))) throw new Error('it ended');
    running = Object.keys(dropIns);
  };
  const restart = () => startWithDropIns(directory, start, createLogger('test', 'silent'));
  t.equal(await restart(), undefined);
  for (const [content, says] of [
    ['\npassword = "secret', /d: b\.toml: line 2: (?!.*secret)/s],
    ['version = 9', /d: b\.toml: version must be 1, 2, 3 or 4/],
    ['plugins."io.containerd.server.v1.grpc".address = "/other"', /d: b\.toml: .*--run-dir/],
    ['plugins."io.containerd.cri.v1.images".pinned_images.sandbox = "other"', /d: b\.toml: sandbox_image/],
    ['plugins."io.containerd.cri.v1.runtime".cni.bin_dirs = ["/a", "/b"]', /d: b\.toml: .*--cni-bin-dir/],
    [`${cri}.containerd.snapshotter = "zfs"`, /d: b\.toml: .*--snapshotter/],
    [`${cri}.containerd.runtimes.runc.options.BinaryName = "/none"`, /d: b\.toml: .*\/none, which is not installed/],
    [Buffer.from('\uFEFFa = 1', 'utf16le'), /d: b\.toml: .*utf-8/],
    ['refused = true', /d: b\.toml: it ended; .*last good/],
  ] as const) {
    writeFileSync(file, content);
    running = [];
    t.match(await restart(), says);
    t.same(running, ['a.toml']);
  }
  rmSync(file);
  mkdirSync(file);
  t.match(await restart(), /b\.toml: not a regular file/);
  rmSync(file, { recursive: true });
  refused = /^a = 1/m;
  t.match(await restart(), /a\.toml: it ended; containerd runs without drop-ins/);
  refused = /version/;
  await t.rejects(restart(), { message: /^it ended$/ }, 'no file is blamed for what fails without it');
});
