import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { eventually } from '../../harness/test-node.ts';

/** Leaves the files of a killed containerd in k3s's data directory. It has `<repository>:1` for each, in the way that is given. */
export async function writeOldImages(
  dataDir: string,
  images: Record<string, 'imported' | 'pulled' | 'preloaded'>,
): Promise<void> {
  const [config, socket] = [join(dataDir, 'config.toml'), join(dataDir, 'socket')];
  writeFileSync(
    config,
    'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n',
  );
  const flags = [
    `--config=${config}`,
    `--root=${dataDir}/agent/containerd`,
    `--state=${dataDir}/state`,
    `--address=${socket}`,
  ];
  const containerd = spawn('containerd', flags, { stdio: 'ignore' });
  const closed = once(containerd, 'close');
  const ctr = (args: string[], input?: Buffer) =>
    execFileSync('ctr', ['--namespace=k8s.io', `--address=${socket}`, 'images', ...args], { input });
  try {
    await eventually('the old containerd listens', () => existsSync(socket), 60_000);
    for (const [repository, way] of Object.entries(images)) {
      const name = `${repository}:1`;
      const files = await ociArchive({ name, files: { data: Buffer.alloc(5 << 20, name) } });
      ctr(['import', '--no-unpack', '-'], await tarOf(files));
      const { digest } = JSON.parse(String(files['index.json'])).manifests[0];
      if (way !== 'imported') ctr(['tag', name, `${repository}@${digest}`]);
      if (way === 'preloaded') ctr(['label', name, 'io.cattle.k3s.pinned=pinned']);
    }
  } finally {
    containerd.kill('SIGKILL');
    await closed;
  }
}
