import { readlinkSync } from 'node:fs';
import { readFile, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { ifMissing } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { isDiskFull, replaceFile } from '../lib/replace-file.ts';

/** The options that say where a node's processes and addresses are. */
const recordedOptions = [
  'dataDir',
  'runDir',
  'docker',
  'containerRuntimeEndpoint',
  'snapshotter',
  'cniBinDir',
  'externalCniBinDir',
  'externalCniConfDir',
  'loadBalancerPool',
  'nodeIp',
] as const;

/** Says which node last ran with a run directory. */
export interface RunRecord {
  readonly options: Pick<Config, (typeof recordedOptions)[number]>;
  readonly networkNamespace: string;
}

const fileIn = (runDir: string): string => join(runDir, 'balsad.json');

export const ownNetworkNamespace = (): string => readlinkSync('/proc/self/ns/net');

export function writeRunRecord(config: Config, logger: Logger): void {
  const options = Object.fromEntries(recordedOptions.map((name) => [name, config[name]]));
  try {
    replaceFile(fileIn(config.runDir), JSON.stringify({ options, networkNamespace: ownNetworkNamespace() }), 0o600);
  } catch (err) {
    if (!isDiskFull(err)) throw err;
    logger.warn({ err }, 'the disk is full: --stop-all may not find this node');
  }
}

const read = (file: string): Promise<string> => readFile(file, 'utf8').catch(ifMissing(''));

export async function readRunRecord(runDir: string): Promise<RunRecord | undefined> {
  const text = await read(fileIn(runDir));
  if (text === '') return undefined;
  const record = JSON.parse(text);
  // A record without `docker` is of a node without Docker, whatever the command's options say.
  return { ...record, options: { docker: false, ...record.options } };
}

/** Finds the record of the node with this data directory, in `runDir` or where its containerd has its socket. */
export async function findRunRecord({ dataDir, runDir }: Config): Promise<RunRecord | undefined> {
  const real = (path: string): Promise<string> => realpath(path).catch(ifMissing(path));
  const containerdConfig = await read(join(dataDir, 'containerd/config.toml'));
  const used = /["']([^"'\n]+)\/containerd-\w{8}\/containerd\.sock["']/.exec(containerdConfig)?.[1];
  for (const directory of [used ?? [], runDir].flat()) {
    const record = await readRunRecord(directory);
    if (record !== undefined && (await real(record.options.dataDir)) === (await real(dataDir))) return record;
  }
  return undefined;
}
