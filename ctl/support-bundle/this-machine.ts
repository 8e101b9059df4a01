// The node on this machine, for when no server returns its report.
import { accessSync, constants, existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type Config, loadConfig } from '../../daemon/config/config.ts';
import { defaultDataDir, defaultRunDir } from '../../daemon/config/default-directories.ts';
import { readMembership, withMembership } from '../../daemon/data-directory/membership-file.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { findRunRecord } from '../../daemon/node/run-record.ts';
import { lastOptions } from '../../daemon/node/support/last-run.ts';
import type { ReportedNode } from '../../daemon/node/support/report.ts';
import { type FoundKubeconfig, shareCertificate } from '../client/find-kubeconfig.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';

export interface Directories {
  readonly dataDir?: string;
  readonly runDir?: string;
}

export interface LocalNode extends ReportedNode {
  /** Why balsad would not start with the service's options. */
  readonly optionsProblem?: string;
}

/** A node whose options are refused still has logs. */
function serviceConfig(flags: Directories, env: NodeJS.ProcessEnv): Pick<LocalNode, 'config' | 'optionsProblem'> {
  try {
    return { config: loadConfig({ ...flags }, env) };
  } catch (error) {
    const { dataDir = env['BALSA_DATA_DIR'] ?? defaultDataDir, runDir = env['BALSA_RUN_DIR'] ?? defaultRunDir } = flags;
    return { config: loadConfig({ dataDir, runDir }, {}), optionsProblem: errorMessage(error) };
  }
}

function isOfOtherCluster(dataDir: string, { context }: FoundKubeconfig): boolean {
  const ca = join(dataDir, 'pki/ca.crt');
  return existsSync(ca) && !shareCertificate(readFileSync(ca, 'utf8'), context.ca);
}

/** Returns undefined if this machine has no node of the kubeconfig's cluster. Throws if it has one that cannot be read. */
export async function findLocalNode(
  given: Directories,
  kubeconfig: FoundKubeconfig | undefined,
): Promise<LocalNode | undefined> {
  const beside = kubeconfig && dirname(resolve(kubeconfig.path));
  const isInDataDir =
    basename(kubeconfig?.path ?? '') === 'admin.kubeconfig' && existsSync(join(beside!, 'format.json'));
  // The service's options are closed to other users.
  const isRoot = process.getuid?.() === 0;
  const env = isRoot ? readOptions(serviceOptionsFile) : {};
  const lastDataDir = isRoot ? lastOptions(given.runDir ?? env['BALSA_RUN_DIR'] ?? defaultRunDir)?.dataDir : undefined;
  const dataDir = given.dataDir ?? (isInDataDir ? beside : lastDataDir);
  const directories = { ...(dataDir && { dataDir }), ...(given.runDir && { runDir: given.runDir }) };
  const service = serviceConfig(directories, { ...env, ...process.env });
  const found = service.config.dataDir;
  if (!existsSync(found)) return undefined;
  accessSync(found, constants.R_OK);
  if (given.dataDir === undefined && kubeconfig !== undefined && isOfOtherCluster(found, kubeconfig)) return undefined;
  const runDir = (await findRunRecord(service.config))?.options.runDir ?? service.config.runDir;
  const last = lastOptions(runDir);
  const membership = readMembership(found);
  const nodeName = membership?.nodeName ?? service.config.nodeName;
  const config: Config =
    last?.dataDir === found ? { ...service.config, ...last } : { ...service.config, runDir, nodeName };
  return { ...service, config: withMembership(config, membership), env };
}
