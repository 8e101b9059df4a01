// The applications' images: Debian's nginx and Redis, and the scripts of programs/ with busybox, curl and redis-cli.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { cached, cachePath } from '../../../scripts/lib/cache.ts';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { fetched } from '../../harness/fetched-programs.ts';

const versions = {
  api: '2.4.1',
  admin: '1.9.0',
  wiki: '5.2.0',
  dashboard: '7.10.0',
  exporter: '1.8.2',
  core: '2.12.0',
};

const nginxConf = `pid /tmp/nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  proxy_connect_timeout 4s;
${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `  ${name}_temp_path /tmp/${name};`).join('\n')}
  include /etc/nginx/conf.d/*.conf;
}
`;

const file = (name: string, content: string | Buffer, mode = 0o644) => ({ name, mode, content: Buffer.from(content) });
const link = (name: string, linkname: string) => ({ name, type: 'symlink', linkname });
const directory = (name: string, mode = 0o755) => ({ name, type: 'directory', mode });
const script = (name: string): Buffer => readFileSync(new URL(`programs/${name}.sh`, import.meta.url));

/** Busybox, and Debian's `programs` in /usr/bin with their libraries. */
export function systemWith(debian: string, programs: readonly string[]) {
  const triplet = readdirSync(join(debian, 'usr/lib')).find((name) => name.endsWith('-linux-gnu'))!;
  const libraries = join(debian, 'usr/lib', triplet);
  const loader = readdirSync(libraries).find((name) => name.startsWith('ld-linux'))!;
  const needed = programs.flatMap((program) => {
    const args = ['--library-path', libraries, '--list', join(debian, program)];
    return execFileSync(join(libraries, loader), args, { encoding: 'utf8' }).match(/(?<==> )\/\S+/g) ?? [];
  });
  const applets = execFileSync(staticBusybox(), ['--list'], { encoding: 'utf8' }).trim().split('\n');
  return [
    directory('tmp', 0o1777),
    file('etc/passwd', 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n'),
    file('etc/group', 'root:x:0:\nnogroup:x:65534:\n'),
    file('bin/busybox', readFileSync(staticBusybox()), 0o755),
    ...applets.filter((name) => name !== 'busybox').map((name) => link(`bin/${name}`, 'busybox')),
    ...['lib', 'lib64'].map((name) => link(name, 'usr/lib')),
    ...[...new Set([join(libraries, loader), ...needed])].map((path) =>
      file(`usr/lib/${basename(path)}`, readFileSync(path), 0o755),
    ),
    ...programs.map((path) => file(`usr/bin/${basename(path)}`, readFileSync(join(debian, path)), 0o755)),
  ];
}

function imagesOf(debian: string) {
  const image = (name: string, files: object[], ...Entrypoint: string[]) => ({
    name: `balsa.local/${name}`,
    files,
    config: { Entrypoint, Env: ['PATH=/usr/bin:/bin'], WorkingDir: '/' },
  });
  const nginx = [
    ...systemWith(debian, ['usr/sbin/nginx']),
    file('etc/nginx/nginx.conf', nginxConf),
    file('etc/nginx/conf.d/default.conf', 'server { listen 80; location = / { return 200 "Welcome to nginx!"; } }\n'),
  ];
  const redis = systemWith(debian, ['usr/bin/redis-server', 'usr/bin/redis-cli']);
  const scripts = [
    ...systemWith(debian, ['usr/bin/curl', 'usr/bin/redis-cli']),
    file('usr/lib/common.sh', script('common')),
    ...Object.keys(versions).flatMap((name) => [
      file(`usr/bin/${name}`, script(name), 0o755),
      file(`srv/${name}/healthz`, 'ok\n'),
      link(`srv/${name}/cgi-bin/index.cgi`, `/usr/bin/${name}`),
    ]),
  ];
  return [
    image('nginx:1.26', nginx, 'nginx', '-g', 'daemon off;'),
    image('redis:8.0', redis, 'redis-server'),
    ...Object.entries(versions).map(([name, version]) => image(`${name}:${version}`, scripts, name)),
  ];
}

/** Returns a cached directory for `--images-dir`. The first call downloads. */
export async function imagesDirectory(): Promise<string> {
  const sources = [readFileSync(new URL(import.meta.url)), ...['common', ...Object.keys(versions)].map(script)].join();
  if (existsSync(cachePath('mistakes', sources))) return cachePath('mistakes', sources);
  const { archive } = await imageArchive(imagesOf(fetched.nginxAndRedis()));
  return cached('mistakes', sources, (draft) => writeFileSync(join(draft, 'applications.tar'), archive));
}
