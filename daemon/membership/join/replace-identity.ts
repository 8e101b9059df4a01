// The node's side of `balsad rejoin`: a join into a draft, which then takes the place of the node's identity and store.
//
// A rejoin revokes no certificate, so an agent keeps working if the command is killed.

import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Rejoin } from '../../../proto/generated/balsa/join/v1/join.ts';
import type { Config } from '../../config/config.ts';
import { defaultNodeName } from '../../config/host-facts.ts';
import { restoredOptionsName } from '../../config/restored-options.ts';
import { removeCheckpoint } from '../../data-directory/checkpoint-files.ts';
import { claimDataFormat } from '../../data-directory/data-format.ts';
import { renameAdvice } from '../../data-directory/left-cluster.ts';
import { readMembership, writeMembership } from '../../data-directory/membership-file.ts';
import { markerName } from '../../data-directory/store-choice.ts';
import { errorMessage } from '../../lib/errors.ts';
import { createLogger } from '../../lib/logger.ts';
import { retry } from '../../lib/retry.ts';
import { copyForeignPkiFiles } from '../../pki/foreign-files.ts';
import { readOptional } from '../../pki/pki.ts';
import { rememberedSettingsName } from '../../settings/node-settings.ts';
import { storedFilesDirectory } from '../../settings/server-settings.ts';
import { replaceState } from '../../snapshots/replace-state.ts';
import { retryOnSlowStore } from '../store-retry.ts';
import { nodeOf, proveHolder } from './agent-certificates.ts';
import { isOwnJoinAddress, parseJoinAddress } from './join-address.ts';
import { JoinError } from './join-call.ts';
import { checkRejoin, enrol } from './join-client.ts';
import { tokenForSecret } from './secret-proof.ts';
import { bearerOf, type JoinToken, parseToken } from './token.ts';
import { credentialFromFiles, isJoinSecret } from './token-file.ts';

/** The entries of a data directory that tie it to a cluster, or are copies of that cluster's data. */
const identityEntries = [
  ...['pki', 'cluster.json', 'removed', 'admin.kubeconfig', 'node.kubeconfig', 'checkpoint'],
  ...['store', markerName, 'history', 'plugin-versions'],
  ...[rememberedSettingsName, storedFilesDirectory, restoredOptionsName],
];

/** A Node turns NotReady within a minute of its last heartbeat. */
const notReadyWithinMs = 90_000;
const pollIntervalMs = 2000;

/** Damaged files are a reason to rejoin, so they only count as missing. */
function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const kubeletFile = (dataDir: string, kind: 'crt' | 'key'): string =>
  readOptional(join(dataDir, 'pki'), `kubelet.${kind}`);

/** Infers from the files the role of a first server, or of a node whose `cluster.json` is damaged. */
const roleByFiles = (dataDir: string): Config['role'] => {
  if (!existsSync(join(dataDir, 'pki/ca.key'))) return ['agent'];
  return existsSync(join(dataDir, 'kubelet')) ? ['server', 'agent'] : ['server'];
};

/** Returns the configuration with the role that the node is to have. Throws if it would be another node afterwards. */
export function rejoinConfig(config: Config): Config {
  const { dataDir, sources = {} } = config;
  if (!['pki', 'cluster.json', 'store'].some((name) => existsSync(join(dataDir, name))))
    throw new Error(`${dataDir} holds no node: give the node's --data-dir, or use balsad join for a new one`);
  if (isOwnJoinAddress(parseJoinAddress(config.join), config))
    throw new Error(
      `${config.join} is this node: name another server. The only server needs balsactl snapshot restore instead`,
    );
  const known = unlessDamaged(() => readMembership(dataDir));
  const name = known?.nodeName ?? unlessDamaged(() => nodeOf(new X509Certificate(kubeletFile(dataDir, 'crt')))?.name);
  // The name that the next start takes. Only a first server remembers its own.
  const nodeName = sources['nodeName'] === undefined ? defaultNodeName() : config.nodeName;
  if (name !== undefined && name !== nodeName)
    throw new Error(
      `this node is ${name}, and would start as ${nodeName}: give it --node-name ${name}, now and at every start. To rename it, ${renameAdvice}`,
    );
  const oldRole = known?.role ?? roleByFiles(dataDir);
  // A variable or a file may still have the role of the first join.
  const role = sources['role'] === '--role' ? config.role : oldRole;
  if (oldRole.includes('agent') && !role.includes('agent'))
    throw new Error("--role server alone would leave this node's pods without a kubelet: use --role server,agent");
  return { ...config, nodeName, role };
}

export async function rejoinToken(config: Config): Promise<JoinToken> {
  const credential = config.token === '' ? credentialFromFiles(config) : parseToken(config.token);
  const role = config.role.includes('server') ? 'server' : 'agent';
  if (credential === undefined)
    throw new Error(`it needs a --token: make one with \`balsactl token create --role ${role}\` on a server`);
  return isJoinSecret(credential) ? tokenForSecret(parseJoinAddress(config.join), role, credential) : credential;
}

const proofOf = ({ dataDir }: Config, token: JoinToken): Rejoin =>
  Rejoin.create(
    unlessDamaged(() => ({
      certificate: kubeletFile(dataDir, 'crt'),
      signature: proveHolder(bearerOf(token), kubeletFile(dataDir, 'key')),
    })),
  );

/** Resolves when the server would admit the node. Changes nothing, so balsad may run meanwhile. */
export async function awaitAdmission(config: Config, token: JoinToken, say: (text: string) => void): Promise<void> {
  await retry(() => retryOnSlowStore(() => checkRejoin(config, token, proofOf(config, token))), {
    intervalMs: pollIntervalMs,
    timeoutMs: notReadyWithinMs,
    isRetryable: (error) => error instanceof JoinError && error.isNodeReady,
    onRetry(error, index) {
      if (index === 0) say(`Waiting for up to ${notReadyWithinMs / 1000} s: ${errorMessage(error)}.`);
    },
  });
}

/**
 * Joins again while balsad is stopped. All of the identity is replaced, or, when this throws, none. Returns the directory that has
 * the old identity and store.
 */
export async function replaceIdentity(config: Config, token: JoinToken): Promise<string | undefined> {
  const { dataDir } = config;
  const logger = createLogger(undefined, 'silent');
  const { keptIn } = await replaceState(dataDir, identityEntries, async (draft) => {
    copyForeignPkiFiles(dataDir, draft);
    const grant = () => enrol({ ...config, dataDir: draft }, token, logger, proofOf(config, token));
    writeMembership(draft, await retryOnSlowStore(grant));
  });
  claimDataFormat(dataDir);
  // The checkpoint is not kept, because it holds the Secrets of this node's pods.
  if (keptIn !== undefined) removeCheckpoint(keptIn);
  return keptIn;
}
