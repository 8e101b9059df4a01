// Debian's image registry, with the applications' images.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { cached, cachePath } from '../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { startServer } from '../../bench/common/processes.ts';
import { systemWith } from '../debian-image.ts';
import { fetched } from '../fetched-programs.ts';
import type { Image } from './application.ts';

export const registryName = 'registry.home.test';
export const registryPort = 5000;
export const imageName = ({ name }: Image, tag: string): string => `${registryName}/${name}:${tag}`;

const packages = `mariadb-server mariadb-client redis-server nginx php8.4-fpm php8.4-pgsql memcached mosquitto
  mosquitto-clients sqlite3 prometheus prometheus-node-exporter postgresql-17`.split(/\s+/);

const unpackDebian = (): string => unpackPackages({ suite: 'trixie', packages, withDependencies: true });

const settingsOf = ({ entrypoint, stopSignal, env = [] }: Image, tag: string) => ({
  Entrypoint: ['sh', '-ec', entrypoint, 'sh'],
  Env: ['PATH=/usr/bin:/bin', `RELEASE=${tag}`, ...env],
  StopSignal: stopSignal,
});

/** Writes the image with the tag 1 to a file for `balsactl image import`. */
export async function writeImageArchive(image: Image, path: string): Promise<void> {
  const { programs, paths } = image.files();
  const files = systemWith(unpackDebian(), programs, paths);
  const { archive } = await imageArchive([{ name: imageName(image, '1'), files, config: settingsOf(image, '1') }]);
  writeFileSync(path, archive);
}

/** Returns a cached OCI layout with the image's files. The first call downloads. */
export async function layoutOf(image: Image): Promise<string> {
  const debian = unpackDebian();
  const { programs, paths } = image.files();
  const key = [debian, programs, paths, `${systemWith}`];
  if (existsSync(cachePath('image', key))) return cachePath('image', key);

  const { archive } = await imageArchive([
    { name: image.name, files: systemWith(debian, programs, paths), config: {} },
  ]);
  return cached('image', key, (cwd) => void execFileSync('tar', ['-x'], { cwd, input: archive }));
}

async function call(method: string, path: string, body?: Buffer | string, type = 'application/octet-stream') {
  const url = new URL(path, `http://127.0.0.1:${registryPort}`);
  const response = await fetch(url, { method, body, headers: { 'content-type': type } });
  if (!response.ok && method !== 'HEAD') throw new Error(`${method} ${path}: ${await response.text()}`);
  return response;
}

const digestOf = (content: Buffer): string => `sha256:${createHash('sha256').update(content).digest('hex')}`;

async function pushBlob(name: string, digest: string, read: () => Buffer): Promise<void> {
  if ((await call('HEAD', `/v2/${name}/blobs/${digest}`)).ok) return;
  const upload = (await call('POST', `/v2/${name}/blobs/uploads/`)).headers.get('location');
  await call('PUT', `${upload}&digest=${digest}`, read());
}

/** Pushes a release of the image. Each tag has another digest. */
export async function pushImage(image: Image, tag: string): Promise<void> {
  const layout = await layoutOf(image);
  const blob = ({ digest }: { digest: string }) => readFileSync(join(layout, 'blobs', digest.replace(':', '/')));
  const [first] = JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8')).manifests;
  const manifest = JSON.parse(`${blob(first)}`);

  const config = Buffer.from(
    JSON.stringify({ ...JSON.parse(`${blob(manifest.config)}`), config: settingsOf(image, tag) }),
  );
  Object.assign(manifest.config, { digest: digestOf(config), size: config.length });
  await pushBlob(image.name, manifest.config.digest, () => config);
  for (const layer of manifest.layers) await pushBlob(image.name, layer.digest, () => blob(layer));
  await call('PUT', `/v2/${image.name}/manifests/${tag}`, JSON.stringify(manifest), manifest.mediaType);
}

/** Listens on every address, so this process needs a network namespace of its own. */
export async function startRegistry(scope: Scope, logs: string): Promise<void> {
  const directory = temporaryDirectory(scope);
  const storage = { filesystem: { rootdirectory: directory } };
  const config = join(directory, 'config.yaml');
  writeFileSync(config, JSON.stringify({ version: '0.1', storage, http: { addr: `:${registryPort}` } }));
  const server = await startServer(join(fetched.registry(), 'usr/bin/docker-registry'), ['serve', config], logs);
  scope.teardown(() => server.stop());
  await eventually('the registry answers', () => call('GET', '/v2/'));
}
