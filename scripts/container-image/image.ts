import { createHash } from 'node:crypto';
import { createReadStream, readFileSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { installedAt } from '../archive/contents.ts';
import { imageArchive } from '../image-archive.mjs';

const repository = 'balsa.local/balsa';
const second = 1e9;

const configOf = (version: string): Record<string, unknown> => ({
  // tini reaps the shims and the processes that pods leave; with -s also under docker run --init.
  Entrypoint: ['/usr/bin/tini', '-s', '--', '/usr/local/bin/entrypoint'],
  Env: [
    `PATH=/usr/local/bin:${installedAt}/bin:/usr/sbin:/usr/bin:${installedAt}/fallback`,
    'KUBECONFIG=/var/lib/balsa/admin.kubeconfig',
    // A container is upgraded by replacing its image.
    'BALSA_REMOTE_UPGRADE=false',
  ],
  // containerd's overlayfs cannot lie on the container's own.
  Volumes: { '/var/lib/balsa': {} },
  ExposedPorts: { '6443/tcp': {} },
  Healthcheck: { Test: ['CMD', 'balsa-ready'], Interval: 5 * second, Timeout: 15 * second, StartPeriod: 300 * second },
  Labels: {
    'org.opencontainers.image.title': 'Balsa',
    'org.opencontainers.image.version': version,
    'org.opencontainers.image.licenses': 'Apache-2.0',
  },
});

async function gzipLayer(file: string): Promise<{ content: Buffer; diffId: string }> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(file), createGunzip(), hash).catch((cause: Error) => {
    throw new Error(`${file} cannot be unpacked: ${cause.message}`, { cause });
  });
  return { content: readFileSync(file), diffId: `sha256:${hash.digest('hex')}` };
}

/** Returns a file for `docker load` and for OCI's tools. `layerFiles` are tar files in gzip, and go in unchanged. */
export async function packImage(layerFiles: readonly string[], version: string, architecture: string): Promise<Buffer> {
  const layers = await Promise.all(layerFiles.map(gzipLayer));
  const images = [version, 'latest'].map((tag) => ({
    name: `${repository}:${tag}`,
    layers,
    config: configOf(version),
  }));
  return (await imageArchive(images, architecture, { forDocker: true })).archive;
}
