import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { packImage } from './image.ts';

const digestOf = (bytes) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

t.test('Docker and OCI find the same image, with the layers unchanged', async (t) => {
  const directory = t.testdir({ base: gzipSync('base'), archive: gzipSync('archive') });
  const files = ['base', 'archive'].map((name) => join(directory, name));
  const image = await packImage(files, '1.2.3', 'arm64');
  execFileSync('tar', ['-x', '-C', directory], { input: image });
  const json = (path) => JSON.parse(readFileSync(join(directory, path), 'utf8'));
  const pathOf = ({ digest }) => `blobs/${digest.replace(':', '/')}`;

  const manifest = json(pathOf(json('index.json').manifests[0]));
  const digests = files.map((file) => digestOf(readFileSync(file)));
  t.match(
    manifest.layers,
    digests.map((digest) => ({ digest, mediaType: /tar\+gzip$/ })),
  );
  t.same(
    manifest.layers.map((layer) => digestOf(readFileSync(join(directory, pathOf(layer))))),
    digests,
  );
  const forDocker = (tag) => ({
    Config: pathOf(manifest.config),
    RepoTags: [`balsa.local/balsa:${tag}`],
    Layers: manifest.layers.map(pathOf),
  });
  t.same(json('manifest.json'), ['1.2.3', 'latest'].map(forDocker));
  const { architecture, rootfs, history } = json(pathOf(manifest.config));
  t.same([architecture, rootfs.diff_ids, history.length], ['arm64', ['base', 'archive'].map(digestOf), 2]);
  t.same(await packImage(files, '1.2.3', 'arm64'), image, 'the same layers give the same bytes');

  writeFileSync(files[1], gzipSync('archive').subarray(0, -4));
  await t.rejects(packImage(files, '1.2.3', 'arm64'), /archive cannot be unpacked: unexpected end/);
});
