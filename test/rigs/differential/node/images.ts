import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LocalImage } from '../../../../daemon/kubelet/images/local-images.ts';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../../scripts/prerequisites.mjs';

export const defaultImage = 'balsa.local/inspect:root';

const applets = 'base64 cat find grep head hostname mkdir nc readlink seq sh sleep stat test touch'.split(' ');

const configs = {
  root: {},
  other: { Labels: { other: 'true' } },
  named: { User: 'app', WorkingDir: '/tmp', StopSignal: 'SIGUSR1' },
  numeric: { User: '1500:1600', Entrypoint: ['/bin/inspect', 'entrypoint'], Cmd: ['cmd'] },
};

/** Writes an archive with `balsa.local/inspect:<tag>` for each of `configs`, and `balsa.local/data:1` for an image volume. */
export async function buildImages(directory: string): Promise<LocalImage> {
  const text = (name: string, content: string) => ({ name, content: Buffer.from(content) });
  const link = (name: string, linkname: string) => ({ name: `bin/${name}`, type: 'symlink' as const, linkname });
  const folder = (name: string, mode = 0o755) => ({ name, type: 'directory' as const, mode });
  const files = [
    folder('bin'),
    folder('etc'),
    folder('tmp', 0o1777),
    { name: 'bin/busybox', mode: 0o755, content: readFileSync(staticBusybox()!) },
    { name: 'bin/inspect', mode: 0o755, content: readFileSync(new URL('inspect.sh', import.meta.url)) },
    link('idle', 'inspect'),
    ...applets.map((name) => link(name, 'busybox')),
    text('etc/passwd', 'root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n'),
    text('etc/group', 'root:x:0:\napp:x:1001:\nextra:x:5000:app\n'),
  ];
  const { archive, ids } = await imageArchive([
    ...Object.entries(configs).map(([tag, config]) => ({
      name: `balsa.local/inspect:${tag}`,
      files,
      config: { Cmd: ['/bin/inspect'], Env: ['PATH=/bin', 'FROM_IMAGE=image', 'OVERRIDDEN=image'], ...config },
    })),
    { name: 'balsa.local/data:1', files: [folder('folder'), text('folder/file', 'from an image\n')], config: {} },
  ]);
  const path = join(directory, 'inspect.tar');
  writeFileSync(path, archive);
  return { archive: path, ids };
}
