import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';
import { architecture } from '../node/host-facts.ts';

type Files = Record<string, Buffer | string>;

const sha256 = (content: Buffer | string): string => createHash('sha256').update(content).digest('hex');

export function tarOf(files: Files): Promise<Buffer> {
  const stream = pack();
  for (const [name, content] of Object.entries(files)) stream.entry({ name, mode: 0o755, mtime: new Date(0) }, content);
  stream.finalize();
  return buffer(stream);
}

export interface TestImage {
  readonly name?: string;
  readonly files?: Files;
  readonly command?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly architecture?: string;
  /** The paths of its VOLUME instructions. */
  readonly volumes?: readonly string[];
}

async function partsOf(image: TestImage): Promise<{ layer: Buffer; config: string }> {
  const layer = await tarOf(image.files ?? { hello: 'hello' });
  const rootfs = { type: 'layers', diff_ids: [`sha256:${sha256(layer)}`] };
  const platform = { os: 'linux', architecture: image.architecture ?? architecture() };
  const Volumes = image.volumes && Object.fromEntries(image.volumes.map((path) => [path, {}]));
  return {
    layer,
    config: JSON.stringify({
      ...platform,
      config: { Cmd: image.command, Entrypoint: image.entrypoint, Volumes },
      rootfs,
    }),
  };
}

/** The files of an archive as `docker save` before version 25 and buildah's `docker-archive:` write it. */
export async function dockerArchive(image: TestImage): Promise<Files> {
  const { layer, config } = await partsOf(image);
  const [Config, path] = [`${sha256(config)}.json`, `${sha256(layer)}/layer.tar`];
  const manifest = [{ Config, RepoTags: image.name === undefined ? null : [image.name], Layers: [path] }];
  return { [path]: layer, [Config]: config, 'manifest.json': JSON.stringify(manifest) };
}

/** The files of an archive as buildah's `oci-archive:` writes it. */
export async function ociArchive(image: TestImage): Promise<Files> {
  const { layer, config } = await partsOf(image);
  const blobs: Files = {};
  const add = (type: string, content: Buffer | string): object => {
    blobs[`blobs/sha256/${sha256(content)}`] = content;
    return {
      mediaType: `application/vnd.oci.image.${type}`,
      digest: `sha256:${sha256(content)}`,
      size: content.length,
    };
  };
  const manifest = JSON.stringify({
    schemaVersion: 2,
    layers: [add('layer.v1.tar', layer)],
    config: add('config.v1+json', config),
  });
  const entry = {
    ...add('manifest.v1+json', manifest),
    annotations: { 'org.opencontainers.image.ref.name': image.name },
  };
  return {
    'oci-layout': '{"imageLayoutVersion":"1.0.0"}',
    'index.json': JSON.stringify({ schemaVersion: 2, manifests: [entry] }),
    ...blobs,
  };
}
