import path from 'node:path';
import { type ProgramError, runProgram } from '../lib/run-program.ts';
import { cniVersion, networkName } from './cni-config.ts';
import type { PodAttachment } from './pod-attachments.ts';

/** Runs a chained CNI plugin for a sandbox that has its network, as the runtime would. Returns its output. */
export async function runCniPlugin(
  cniBinDir: string,
  command: 'ADD' | 'DEL',
  plugin: { readonly type: string; readonly runtimeConfig: object },
  { containerId, ifName, result }: PodAttachment,
): Promise<string> {
  const running = runProgram(path.join(cniBinDir, plugin.type), [], {
    timeoutMs: 30_000,
    input: JSON.stringify({
      cniVersion: result.cniVersion ?? cniVersion,
      name: networkName,
      ...plugin,
      prevResult: result,
    }),
    env: {
      ...process.env,
      CNI_COMMAND: command,
      CNI_CONTAINERID: containerId,
      CNI_IFNAME: ifName,
      CNI_NETNS: result.interfaces?.find(({ sandbox }) => sandbox)?.sandbox ?? '',
      CNI_PATH: cniBinDir,
    },
  });
  const { stdout } = await running.catch((error: ProgramError) => {
    if (error.code === 'ENOENT') throw new Error(`the CNI plugin ${plugin.type} is not installed in ${cniBinDir}`);
    throw new Error(`${plugin.type} ${command}: ${error.stdout.trim() || error.message}`);
  });
  return stdout;
}
