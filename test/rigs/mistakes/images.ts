// The applications' images: Debian's nginx and Redis, and the scripts of programs/ with busybox, curl and redis-cli.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { cached, cachePath } from '../../../scripts/lib/cache.ts';
import { file, link, systemWith } from '../../harness/debian-image.ts';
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

const script = (name: string): Buffer => readFileSync(new URL(`programs/${name}.sh`, import.meta.url));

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
