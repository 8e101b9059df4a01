// Which container runtime has a node's pods, if that is not balsad's own containerd.
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type RuntimeOptions, usesOwnContainerd } from '../../config/runtime-options.ts';
import { errorMessage } from '../../lib/errors.ts';
import { replaceFile } from '../../lib/replace-file.ts';

const fileIn = (dataDir: string): string => join(dataDir, 'runtime.json');

export function readRuntimeRecord(dataDir: string): RuntimeOptions | undefined {
  const file = fileIn(dataDir);
  if (!existsSync(file)) return undefined;
  try {
    const { docker, containerRuntimeEndpoint } = JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
    if (typeof docker === 'boolean' && typeof containerRuntimeEndpoint === 'string')
      return { docker, containerRuntimeEndpoint };
    throw new Error('it names no runtime');
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${errorMessage(cause)}; remove it`, { cause });
  }
}

export function writeRuntimeRecord(dataDir: string, options: RuntimeOptions): void {
  const { docker, containerRuntimeEndpoint } = options;
  if (usesOwnContainerd(options)) rmSync(fileIn(dataDir), { force: true });
  else replaceFile(fileIn(dataDir), JSON.stringify({ format: 1, docker, containerRuntimeEndpoint }), 0o600);
}
