// npm run image -- <archive> [--out <directory>]: builds balsa-<version>-image-<architecture>.tar and compose.yaml, by default beside
// the archive. docs/guide/container.md describes them.
import { copyFileSync, mkdirSync, mkdtempDisposableSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { architectureNamed } from '../archive/contents.ts';
import { projectRoot, run, usersPath } from '../archive/run.ts';
import { buildBaseLayer } from './base-system.ts';
import { packImage } from './image.ts';

async function buildImage(archive: string, out: string): Promise<string> {
  const release = await run('tar', ['--occurrence', '-xzOf', archive, 'balsa/RELEASE']).catch((cause: Error) => {
    throw new Error(`${archive} is not an archive from npm run archive: ${cause.message.trim()}`, { cause });
  });
  const field = (name: string): string => new RegExp(`^${name}=(.*)$`, 'm').exec(release)?.[1] ?? '';
  const [version, architecture] = [field('version'), architectureNamed(field('architecture'))];
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-image-'));
  const scratch = temporary.path;
  const layers = [await buildBaseLayer(architecture, scratch), archive];
  const image = join(out, `balsa-${version}-image-${architecture.name}.tar`);
  mkdirSync(out, { recursive: true });
  writeFileSync(`${image}.part`, await packImage(layers, version, architecture.name));
  renameSync(`${image}.part`, image);
  copyFileSync(join(projectRoot, 'deploy/container/compose.yaml'), join(out, 'compose.yaml'));
  return image;
}

try {
  const { values, positionals } = parseArgs({ options: { out: { type: 'string' } }, allowPositionals: true });
  const [archive] = positionals.map(usersPath);
  if (archive === undefined || positionals.length > 1)
    throw new Error('name one archive: npm run image -- dist/balsa-<version>-linux-<architecture>.tar.gz');
  console.log(await buildImage(archive, values.out === undefined ? dirname(archive) : usersPath(values.out)));
} catch (error) {
  process.stderr.write(`balsa: ${(error as Error).message}\n`);
  process.exitCode = 1;
}
