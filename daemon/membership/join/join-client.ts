import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  type CertificateRequest,
  type ClusterSettings,
  type JoinAgentResponse,
  type JoinServerResponse,
  JoinService,
  type Rejoin,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import type { Config } from '../../config/config.ts';
import { optionRows } from '../../config/options.ts';
import { parseOption } from '../../config/parse.ts';
import { hasServed } from '../../data-directory/has-served.ts';
import { rejoinAdvice, renameAdvice } from '../../data-directory/left-cluster.ts';
import {
  type ClusterConfig,
  type Membership,
  readMembership,
  writeMembership,
} from '../../data-directory/membership-file.ts';
import { hasMarker, writeMarker } from '../../data-directory/store-choice.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { httpsUrl } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { writeSecretFile } from '../../lib/replace-file.ts';
import { retry } from '../../lib/retry.ts';
import type { Startup } from '../../lib/startup.ts';
import { version } from '../../lib/version.ts';
import { removedNodesFile, writeRemovedNodes } from '../../pki/removed-nodes.ts';
import { addToKeyFile } from '../../secrets-encryption/key-file.ts';
import { parseKeySet } from '../../secrets-encryption/key-set.ts';
import { rememberJoinSettings } from '../../settings/node-settings.ts';
import { retryOnSlowStore } from '../store-retry.ts';
import { requestCertificates, writeCertificates } from './agent-certificates.ts';
import { caOf } from './ca-check.ts';
import { withDualStackRanges } from './dual-stack.ts';
import { apiUrlOf, isOwnJoinAddress, parseJoinAddress } from './join-address.ts';
import { type Caller, callJoinServer, JoinError } from './join-call.ts';
import { explainJoinFailure, sourcesNote } from './join-failure.ts';
import { chooseServerUrls, requireReachableServer } from './reachable-servers.ts';
import { keepReplacedKeys } from './replaced-keys.ts';
import { tokenForSecret } from './secret-proof.ts';
import { bearerOf, type JoinToken, parseToken } from './token.ts';
import { credentialFromFiles, isJoinSecret, type JoinSecret } from './token-file.ts';

/** Settings from a server are parsed by the same rules as a user's options. */
function readSettings(settings: ClusterSettings): ClusterConfig {
  const { apiServers: _, apiAddress: __, ...written } = settings;
  const values: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(written)) {
    const row = optionRows.find((candidate) => candidate.name === name);
    if (row !== undefined) values[name] = parseOption(row, `the server's ${name}`, value);
  }
  return values as unknown as ClusterConfig;
}

function membershipOf({ role, nodeName, nodeIp }: Config, settings: ClusterSettings): Membership {
  const { apiServers, disabledParts: disable } = settings;
  return { role, nodeName, nodeIp, settings: readSettings(settings), apiServers, disable };
}

const unixSeconds = (): bigint => BigInt(Math.floor(Date.now() / 1000));

const pkiDir = (config: Config): string => join(config.dataDir, 'pki');

/** The credentials with which a node joins. `token` is `<id>.<secret>`. */
interface Admission {
  readonly token: string;
  readonly rejoin: Rejoin | undefined;
}

function askAsAgent(
  { nodeName, nodeIp }: Config,
  call: Caller,
  admission: Admission,
  requests: CertificateRequest[] = [],
): Promise<JoinAgentResponse> {
  const request = { ...admission, nodeName, nodeIp, requests, version, unixSeconds: unixSeconds() };
  return call(JoinService.joinAgent, request);
}

function askAsServer(config: Config, call: Caller, admission: Admission): Promise<JoinServerResponse> {
  const request = {
    ...admission,
    nodeName: config.nodeName,
    nodeIp: config.nodeIp,
    peerUrl: httpsUrl(config.nodeIp, config.storePeerPort),
    // compat(0.6.0): Such a server refuses a join without this flag.
    takesSecretsKeys: true,
    usesExternalEtcd: config.storeEndpoints.length > 0,
    version,
    unixSeconds: unixSeconds(),
  };
  return call(JoinService.joinServer, request);
}

async function joinAsAgent(config: Config, call: Caller, admission: Admission, logger: Logger): Promise<Membership> {
  const made = await requestCertificates(config.nodeName);
  const requests = made.map(({ name, csr }) => ({ name, csr }));
  const reply = await askAsAgent(config, call, admission, requests);
  if (reply.settings === undefined) throw new Error('the server did not send the settings of the cluster');
  const address = parseJoinAddress(config.join);
  const apiServers = await chooseServerUrls(reply.settings, [], reply.ca, apiUrlOf(address));
  await requireReachableServer(apiServers, address.host, reply.ca);
  rememberJoinSettings(config.dataDir, reply.settings.storedSettings);
  keepReplacedKeys(config.dataDir, [{ path: 'ca.crt', text: reply.ca }], logger);
  writeCertificates(pkiDir(config), made, reply);
  return { ...membershipOf(config, reply.settings), apiServers };
}

async function joinAsServer(config: Config, call: Caller, admission: Admission, logger: Logger): Promise<Membership> {
  const reply = await askAsServer(config, call, admission);
  if (reply.settings === undefined) throw new Error('the server did not send the settings of the cluster');
  for (const { path } of reply.files) {
    if (!/^([a-z-]+\/)?[a-z-]+\.(crt|key|pub)$/.test(path))
      throw new Error(`the server names a file ${JSON.stringify(path)} that this node does not expect`);
  }
  keepReplacedKeys(config.dataDir, reply.files, logger);
  for (const { path, text } of reply.files) writeSecretFile(join(pkiDir(config), path), text);
  if (reply.secretsKeys !== '') addToKeyFile(config.dataDir, parseKeySet(reply.secretsKeys, "the server's keys"));
  if (reply.removedAt !== '')
    writeRemovedNodes(removedNodesFile(config.dataDir), { [config.nodeName]: reply.removedAt });
  rememberJoinSettings(config.dataDir, reply.settings.storedSettings);
  const joined: Membership = {
    ...membershipOf(config, reply.settings),
    ...(reply.settings.apiAddress === '' ? {} : { apiAddress: reply.settings.apiAddress }),
  };
  if (config.storeEndpoints.length > 0) {
    writeMarker(config.dataDir);
    return joined;
  }
  return {
    ...joined,
    store: {
      memberId: Number(reply.memberId),
      clusterId: String(reply.clusterId),
      members: reply.members.map(({ id, name, peerUrls }) => ({ id: Number(id), name, peerUrls })),
    },
  };
}

async function withJoinServer<Result>(
  config: Config,
  token: JoinToken,
  use: (call: Caller) => Promise<Result>,
): Promise<Result> {
  const address = parseJoinAddress(config.join);
  return callJoinServer(address, await caOf(address, token.caHash), use);
}

/** Joins, and writes the keys and settings to the data directory. The caller writes the membership. */
export function enrol(config: Config, token: JoinToken, logger: Logger, rejoin?: Rejoin): Promise<Membership> {
  return withJoinServer(config, token, (call) => {
    logger.info({ server: config.join, role: config.role }, 'joining');
    const admission = { token: bearerOf(token), rejoin };
    return (config.role.includes('server') ? joinAsServer : joinAsAgent)(config, call, admission, logger);
  });
}

/** Throws if the server would refuse the rejoin. Writes nothing. */
export async function checkRejoin(config: Config, token: JoinToken, rejoin: Rejoin): Promise<void> {
  const admission = { token: bearerOf(token), rejoin: { ...rejoin, dryRun: true } };
  await withJoinServer<unknown>(config, token, (call) =>
    (config.role.includes('server') ? askAsServer : askAsAgent)(config, call, admission),
  );
}

/** Machines that are set up together start in any order, so this waits for the server without a limit. */
async function enrolWhenAvailable(
  config: Config,
  credential: JoinSecret | JoinToken,
  logger: Logger,
  { signal, onWaiting }: Startup,
): Promise<Membership> {
  const address = parseJoinAddress(config.join);
  const role = config.role.includes('server') ? 'server' : 'agent';
  if (role === 'server' && isOwnJoinAddress(address, config))
    throw new Error("that is this node's own address: start the first server without --join");
  const attempt = async (): Promise<Membership> => {
    const token = isJoinSecret(credential) ? await tokenForSecret(address, role, credential, signal) : credential;
    return enrol(config, token, logger);
  };
  return retry(attempt, {
    intervalMs: (failures) => backoffMs(failures, { initialMs: 250, maxMs: 5000 }),
    signal,
    async onRetry(error) {
      signal?.throwIfAborted();
      if (!(error instanceof JoinError && error.isUnavailable)) throw error;
      const status = `waiting for the server ${config.join}: ${await explainJoinFailure(config, error)}`;
      logger.warn(status);
      onWaiting?.(status);
    },
  });
}

/** The membership with the node's address of today. */
function atCurrentAddress(known: Membership, { nodeIp, storePeerPort }: Config): Membership {
  const { store } = known;
  if (store === undefined || known.nodeIp === nodeIp) return { ...known, nodeIp };
  const peerUrls = [httpsUrl(nodeIp, storePeerPort)];
  const members = store.members.map((member) => (member.id === store.memberId ? { ...member, peerUrls } : member));
  return { ...known, nodeIp, store: { ...store, members } };
}

function hintFor({ join: server, controlPort, k3s }: Config, error: unknown): string {
  if (!server.includes('://') && server.endsWith(`:${controlPort}`))
    return `\nhint: ${controlPort} is the port of the control API: leave it out`;
  if (k3s !== undefined && error instanceof JoinError && error.isRefusal)
    return "\nhint: in k3s's words, that is the servers' token, or for an agent their agent-token if they have one";
  return '';
}

export const ownClusterError = ({ dataDir }: Config): Error =>
  new Error(
    `${dataDir} holds a cluster of its own: start without --join to keep it. To give it up for another, ${rejoinAdvice}`,
  );

/**
 * The cluster this node belongs to by having joined it: from its data directory, or, at the first start, by joining now as
 * the configuration says. Undefined when it has a cluster of its own. Throws an Error that says what to do.
 */
export async function joinedCluster(
  config: Config,
  logger: Logger,
  startup: Startup = {},
): Promise<Membership | undefined> {
  const known = readMembership(config.dataDir);
  if (known !== undefined) {
    if (known.nodeName !== config.nodeName)
      throw new Error(
        `this node joined its cluster with the nodeName ${known.nodeName}, and now has ${config.nodeName}: use --node-name ${known.nodeName}. To rename it, ${renameAdvice}`,
      );
    // Without --join, the server role may only be the default.
    if (config.join !== '' && config.role.includes('server') && !known.role.includes('server'))
      logger.warn(
        `--role is ignored: this node joined as an agent. To make it a server, run balsad rejoin <server> --role server,agent --token <token>`,
      );
    const current = { ...atCurrentAddress(known, config), settings: withDualStackRanges(known.settings, config) };
    if (known.nodeIp !== config.nodeIp)
      logger.info({ from: known.nodeIp, to: config.nodeIp }, 'this node has a new address');
    if (!isDeepStrictEqual(current, known)) writeMembership(config.dataDir, current);
    return current;
  }
  const hasCluster =
    existsSync(join(config.dataDir, 'store')) || (hasMarker(config.dataDir) && hasServed(config.dataDir));
  // Also on the first server, so that a weak secret is refused before there is a cluster.
  const fromFile = hasCluster ? undefined : credentialFromFiles(config);
  const hasRunAsAgent =
    !hasCluster && !hasServed(config.dataDir) && existsSync(join(config.dataDir, 'pki/kube-proxy.crt'));
  if (hasRunAsAgent && (config.join === '' || (config.token === '' && fromFile === undefined)))
    throw new Error(
      `${join(config.dataDir, 'cluster.json')} is missing, though this node has joined a cluster: ${rejoinAdvice}`,
    );
  if (config.join === '') {
    if (config.role.includes('server')) return undefined;
    throw new Error('an agent needs a cluster: balsad join <server> --token <token>');
  }
  if (hasCluster) {
    // The first server of a cluster, which is told another server's new address.
    if (config.token === '' && config.role.includes('server')) return undefined;
    throw ownClusterError(config);
  }
  if (config.token === '' && fromFile === undefined)
    throw new Error(
      config.k3s
        ? "joining needs the servers' token, of 32 random characters or more, or one of `balsactl token create`: set the key token or K3S_TOKEN"
        : '--join needs a --token: make one with `balsactl token create` on a server of the cluster, or use --token-file',
    );
  let membership: Membership;
  try {
    membership = await (config.token === '' && fromFile !== undefined
      ? enrolWhenAvailable(config, fromFile, logger, startup)
      : retryOnSlowStore(() => enrol(config, parseToken(config.token), logger)));
  } catch (error) {
    startup.signal?.throwIfAborted();
    throw new Error(
      `cannot join ${config.join}: ${await explainJoinFailure(config, error)}${sourcesNote(config)}${hintFor(config, error)}`,
    );
  }
  // Last: with this file the node counts as joined.
  writeMembership(config.dataDir, membership);
  logger.info({ apiServers: membership.apiServers }, 'joined');
  return membership;
}
