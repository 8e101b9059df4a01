import { X509Certificate } from 'node:crypto';
import { Server, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js';
import {
  type BelongRequest,
  type BelongResponse,
  type CertificateRequest,
  type ClusterSettings,
  type ConfirmStepRequest,
  type ConfirmStepResponse,
  type JoinAgentRequest,
  type JoinAgentResponse,
  type JoinServer as JoinHandlers,
  type JoinServerRequest,
  type JoinServerResponse,
  JoinService,
  type ProveSecretRequest,
  type ProveSecretResponse,
  type RenewAgentRequest,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import { formatDuration } from '../../apimachinery/duration.ts';
import { encryptionLockout } from '../../apimachinery/network-encryption.ts';
import { podCidrsOf } from '../../apimachinery/node-addresses.ts';
import { externalAddressesOn } from '../../apimachinery/server-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { endpointslices, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { readEncryptionSetting } from '../../client/encryption-setting.ts';
import type { Config } from '../../config/config.ts';
import { isDisabled } from '../../config/parts.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hostOf, hostPort, httpsUrl, unbracketHost } from '../../lib/host-port.ts';
import { cidrsContain } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { version } from '../../lib/version.ts';
import { skewProblem } from '../../lib/version-skew.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { type Member, StoreError } from '../../store/store.ts';
import { GrpcError } from '../../transport/grpc/status.ts';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import { backdateMs } from '../../transport/tls/certificate.ts';
import { live } from '../../transport/tls/live.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import { hasReached } from '../../transport/tls/rotation-step.ts';
import { succeeds } from '../backup/former-servers.ts';
import { type ClusterStore, isExternal } from '../cluster-store.ts';
import type { ExternalEtcd } from '../external-etcd/external-etcd.ts';
import { rejoinAdvice, replaceAdvice } from '../left-cluster.ts';
import { crossSignedFile } from '../pki/cross-signed.ts';
import { type GrpcServerTls, serverCredentials } from '../pki/grpc-credentials.ts';
import { caRows } from '../pki/layout.ts';
import { lifetimeOf, type Pki, retiredKeysFile } from '../pki/pki.ts';
import type { RemovedNodes } from '../pki/removed-nodes.ts';
import { confirmStep } from '../pki/rotation-record.ts';
import type { RotationSecretFollower } from '../pki/rotation-secret.ts';
import type { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import { isTransientStoreError } from '../store-retry.ts';
import { isProof, nodeOf, signCertificates, textOf } from './agent-certificates.ts';
import { apiServersOf } from './api-servers.ts';
import { admittedRole, proofKeys } from './bootstrap-tokens.ts';
import { canonicalAddress, type NatAddressOf, NodeAddresses } from './node-addresses.ts';
import { channelBindingOfCall, isNodeProof, serverProof } from './secret-proof.ts';
import { caHash, type TokenRole } from './token.ts';
import { tokenFileFlags } from './token-file.ts';

export interface JoinServerOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly config: Config;
  /** The cluster's settings that every node keeps. */
  readonly storedSettings?: () => object;
  readonly pki: Pki & { readonly renewals?: Renewals };
  readonly removedNodes: RemovedNodes;
  readonly rotation: Pick<RotationSecretFollower, 'step'>;
  /** Handed to servers that join, never to agents. */
  readonly secretsKeys?: Pick<SecretsKeys, 'set'>;
  /** May read Secrets and write ConfigMaps in kube-system, and read Nodes and EndpointSlices. */
  readonly client: ApiClient;
  readonly store: ClusterStore;
  readonly natAddressOf?: NatAddressOf;
  readonly logger: Logger;
}

/**
 * Learners there may be, those that join and those that were demoted. A client of etcd's API is held to one; who joins here asks for its
 * vote by itself.
 */
const maxLearners = 8;

/** A refusal that the node's user is to read. */
class Refusal extends Error {
  readonly code: status;
  constructor(code: status, message: string) {
    super(message);
    this.code = code;
  }
}

/** More, and certificates that one makes are not valid yet for the other. */
const maxClockDifferenceSeconds = backdateMs / 1000;

/** Why a node whose clock says this cannot join; undefined when its clock is near enough to this server's. */
export function clockProblem(theirSeconds: bigint, nowMs: number): string | undefined {
  const ahead = Number(theirSeconds) - Math.floor(nowMs / 1000);
  if (theirSeconds === 0n || Math.abs(ahead) <= maxClockDifferenceSeconds) return undefined;
  const [far, way] = [formatDuration(Math.abs(ahead) * 1000), ahead > 0 ? 'ahead of' : 'behind'];
  return `the node's clock is ${far} ${way} this server's: set it (see timedatectl), then join again`;
}

const joinAgain = (why: string, advice = rejoinAdvice): Refusal =>
  new Refusal(status.UNAUTHENTICATED, `${why}: ${advice}`);

type AddedServer = Pick<JoinServerResponse, 'memberId' | 'clusterId' | 'members' | 'secretsKeys'>;

class Joins {
  readonly #options: JoinServerOptions;
  readonly #addresses: NodeAddresses;

  constructor(options: JoinServerOptions) {
    this.#options = options;
    this.#addresses = new NodeAddresses(options.client, options.natAddressOf);
  }

  async proof(call: ServerUnaryCall<ProveSecretRequest, ProveSecretResponse>): Promise<ProveSecretResponse> {
    const { client, pki, logger } = this.#options;
    const binding = channelBindingOfCall(call);
    const role = call.request.role === 'server' ? 'server' : 'agent';
    const key = (await proofKeys(client, role)).find((each) => isNodeProof(each, binding, call.request.proof));
    if (key === undefined) {
      logger.warn({ source: call.getPeer(), role }, 'refused a join with an unknown secret');
      throw new Refusal(
        status.UNAUTHENTICATED,
        `the secret is not this cluster's for ${role}s, or was revoked: copy the servers' ${tokenFileFlags[role]}, or restart one of them with a new secret in that file`,
      );
    }
    const hash = caHash(new X509Certificate(pki.cas.ca.cert));
    return { caHash: hash, proof: serverProof(key, binding, hash) };
  }

  async agent(request: JoinAgentRequest, source: string | undefined): Promise<JoinAgentResponse> {
    await this.#admit('agent', request, source);
    return this.#certificates(
      { name: request.nodeName, ip: await this.#unlessServers(request.nodeIp) },
      request.requests,
    );
  }

  async renewal(request: RenewAgentRequest, source: string | undefined): Promise<JoinAgentResponse> {
    const { certificate, requests, signature, authorityStep, nodeIp } = request;
    const node = await this.#holder(certificate, textOf(requests), signature);
    this.#requireStep(authorityStep);
    const { name } = node;
    const ip = await this.#unlessServers(nodeIp || node.ip);
    const certified = canonicalAddress(node.ip) ?? node.ip;
    const moves = ip !== certified;
    const holder = await this.#addresses.claim(name, ip, certified, source);
    if (holder !== undefined)
      throw new Refusal(
        status.ALREADY_EXISTS,
        `the address ${ip} is that of the node ${holder}: if that one has a new address, start it; if it is gone for good, \`balsactl node remove ${holder}\``,
      );
    this.#options.logger.info(
      { node: name, address: ip },
      moves ? 'a node has a new address' : 'a node renews its certificates',
    );
    return this.#certificates({ name, ip }, requests);
  }

  /** The address in its canonical form. Refuses one by which an agent could pass for a server. */
  async #unlessServers(nodeIp: string): Promise<string> {
    const address = this.#unlessOwn(nodeIp);
    for (const { name, peerUrls } of await this.#options.store.store.members())
      if (peerUrls.some((url) => canonicalAddress(hostOf(url)) === address))
        throw new Refusal(status.ALREADY_EXISTS, `the address ${address} is that of the server ${name}`);
    return address;
  }

  /** The address in its canonical form. Refuses what is no address, or is in this server's certificates. */
  #unlessOwn(nodeIp: string): string {
    const address = canonicalAddress(nodeIp);
    if (address === undefined)
      throw new Refusal(status.INVALID_ARGUMENT, `node address ${nodeIp} is not an IP address`);
    if (this.#ownCertificates().some((certificate) => certificate.checkIP(address) !== undefined))
      throw new Refusal(
        status.ALREADY_EXISTS,
        `the address ${nodeIp} is a server's: say your own with --node-ip. If both machines have that address, as with VirtualBox's NAT, restart the server with a --node-ip too`,
      );
    return address;
  }

  /** A cluster whose server is itself in that node's range must be able to grow. */
  #refusePodAddress(address: string, other: Node): void {
    const { config } = this.#options;
    const ranges = podCidrsOf(other);
    if (isDisabled(config, 'network') || !cidrsContain(ranges, address) || cidrsContain(ranges, config.nodeIp)) return;
    throw new Refusal(
      status.FAILED_PRECONDITION,
      `the address ${address} is in the pod range ${ranges.join()} of the node ${other.metadata.name}, where the cluster routes its packets: move this node to another network, or create the cluster with another --pod-cidr`,
    );
  }

  #ownCertificates(): X509Certificate[] {
    const { apiserver, control } = this.#options.pki.leaves;
    return [apiserver, control].map(({ cert }) => new X509Certificate(cert));
  }

  async confirmation({ certificate, authorityStep, signature }: ConfirmStepRequest): Promise<ConfirmStepResponse> {
    const node = await this.#holder(certificate, authorityStep, signature);
    this.#requireStep(authorityStep);
    await confirmStep(this.#options.client, node.name, authorityStep);
    return {};
  }

  async checkMembership({ certificate, signature, clusterId }: BelongRequest): Promise<BelongResponse> {
    const { node, held } = this.#identified(certificate, certificate, signature);
    const { store, config } = this.#options;
    if (await succeeds(store, clusterId))
      return { removed: true, reason: `the cluster was reset or restored on ${config.nodeName}`, settings: undefined };
    const removed = this.#isRemoved(held);
    const settings = await this.#settings();
    if (!removed && clusterId !== 0n && !isExternal(store)) await this.#requireMember(store, node, clusterId);
    return { removed, reason: '', settings };
  }

  /** Refuses a server of whose end there is no record, as after an interrupted removal or a restore that went back further. */
  async #requireMember(running: RunningStore, node: { name: string; ip: string }, clusterId: bigint): Promise<void> {
    const isListed = (await running.store.members()).some(
      ({ name, peerUrls }) =>
        name === node.name || peerUrls.some((url) => canonicalAddress(hostOf(url)) === canonicalAddress(node.ip)),
    );
    if (!isListed || clusterId !== running.clusterId)
      throw joinAgain(
        `${node.name} is no member of the store of ${this.#options.config.nodeName}`,
        replaceAdvice(node.name),
      );
  }

  #requireStep(step: string): void {
    const { rotation, pki } = this.#options;
    if (step !== '' && step !== rotation.step && !hasReached(pki.cas.ca.cert, step))
      throw new Refusal(status.UNAVAILABLE, 'this server has not reached that step of the CA rotation: try again');
  }

  /**
   * Admits who holds the certificate of a node that still belongs to the cluster, and has signed `text` with its key. For this, and
   * nothing else, a certificate is good for as long again after it has expired: a node may have been off.
   */
  async #holder(certificate: string, text: string, signature: Buffer): Promise<{ name: string; ip: string }> {
    const { node, held } = this.#identified(certificate, text, signature);
    if (this.#isRemoved(held)) throw joinAgain(`the node ${node.name} was removed from the cluster`);
    if ((await this.#serverNamed(node.name)) !== undefined) throw joinAgain(`the name ${node.name} is a server's`);
    return node;
  }

  async #serverNamed(name: string): Promise<Member | undefined> {
    return (await this.#options.store.store.members()).find((member) => member.name === name);
  }

  /** A server need not have a Node. One that repeats its own join is checked when it is added. */
  async #refuseServerName(role: TokenRole, name: string, nodeIp: string): Promise<void> {
    const server = await this.#serverNamed(name);
    if (server === undefined) return;
    const isAtAddress = server.peerUrls.some((url) => canonicalAddress(hostOf(url)) === canonicalAddress(nodeIp));
    if (role === 'server' && (isAtAddress || isExternal(this.#options.store))) return;
    throw new Refusal(
      status.ALREADY_EXISTS,
      `the name ${name} is a server's: choose another with --node-name, or if that server is gone for good, \`balsactl node remove ${name}\` first`,
    );
  }

  #isRemoved(held: X509Certificate): boolean {
    return this.#options.removedNodes.isRevoked({ node: nodeOf(held)?.name, validFrom: Date.parse(held.validFrom) });
  }

  /** Whose certificate it is, removed or not. */
  #identified(
    certificate: string,
    text: string,
    signature: Buffer,
  ): { node: { name: string; ip: string }; held: X509Certificate } {
    const { pki } = this.#options;
    let held: X509Certificate;
    try {
      held = new X509Certificate(certificate);
      if (!isProof(text, held, signature)) throw new Error('not signed by its key');
    } catch (error) {
      throw joinAgain(`no good certificate of a node (${errorMessage(error)})`);
    }
    const node = nodeOf(held);
    const issuer = certificatesOf(pki.cas.ca.cert).find((signingCa) => held.verify(signingCa.publicKey));
    if (node === undefined || issuer === undefined)
      throw joinAgain('this certificate is none of a node of this cluster', replaceAdvice(node?.name));
    // A certificate older than its CA's was issued under an implausible clock: its time to be renewed began with the CA's renewal.
    if (Math.max(Date.parse(held.validTo), Date.parse(issuer.validFrom)) + lifetimeOf(held) < Date.now())
      throw joinAgain(`the certificate of ${node.name} expired on ${held.validTo}, too long ago to be renewed`);
    return { node, held };
  }

  async #certificates(
    node: { name: string; ip: string },
    requests: readonly CertificateRequest[],
  ): Promise<JoinAgentResponse> {
    const { pki, config } = this.#options;
    try {
      const certificates = await signCertificates(
        pki.cas.ca,
        node,
        requests,
        config.certificateLifetime / 86_400_000,
        this.#options.removedNodes.issuingTime(node.name, new Date()),
      );
      return { settings: await this.#settings(), ca: pki.cas.ca.cert, certificates };
    } catch (error) {
      if (isApiError(error)) throw error;
      throw new Refusal(status.INVALID_ARGUMENT, errorMessage(error));
    }
  }

  async server(request: JoinServerRequest): Promise<JoinServerResponse> {
    await this.#admit('server', request);
    this.#secretsKeysFor(request);
    const { store } = this.#options;
    if (request.usesExternalEtcd !== isExternal(store))
      throw new Refusal(
        status.FAILED_PRECONDITION,
        request.usesExternalEtcd
          ? 'this cluster uses the embedded store: join without --store-endpoints'
          : 'this cluster is stored in an external etcd: join with the --store-endpoints of its servers',
      );
    const added = await (isExternal(store) ? this.#addServer(store, request) : this.#addMember(store, request));
    return {
      ...added,
      settings: await this.#settings(),
      files: this.#files(),
      removedAt: this.#options.removedNodes.removedAt(request.nodeName) ?? '',
    };
  }

  async #addServer({ servers }: ExternalEtcd, request: JoinServerRequest): Promise<AddedServer> {
    const { nodeName, nodeIp } = request;
    // A join that was cut off may be repeated.
    const other = (await servers.list()).find(({ name, address, state }) =>
      name === nodeName ? state !== 'joining' : canonicalAddress(address) === canonicalAddress(nodeIp),
    );
    if (other !== undefined)
      throw new Refusal(
        status.ALREADY_EXISTS,
        `the server ${other.name} has that name or address: if it is gone for good, \`balsactl node remove ${other.name}\` first`,
      );
    await servers.admit(nodeName, nodeIp);
    // Read once it is listed: a rotation either sees the new server, or has given its key to this one by now.
    return { memberId: 0n, clusterId: 0n, members: [], secretsKeys: this.#secretsKeysFor(request) };
  }

  async #addMember({ membership, store, clusterId }: RunningStore, request: JoinServerRequest): Promise<AddedServer> {
    // What a join left behind that was cut off: a member that has never started.
    for (const member of await store.members()) {
      if (!member.peerUrls.includes(request.peerUrl)) continue;
      if (member.name !== '')
        throw new Refusal(
          status.ALREADY_EXISTS,
          `${request.peerUrl} is that of the member ${member.name}: if it is gone for good, \`balsactl member remove ${member.name}\` first`,
        );
      await membership.remove(member.id);
    }
    let added: Member;
    try {
      added = await membership.add([request.peerUrl], true, maxLearners);
    } catch (error) {
      if (isTransientStoreError(error)) throw error;
      if (error instanceof StoreError && error.code === 'unhealthy_cluster')
        throw new Refusal(
          status.UNAVAILABLE,
          'a server is down: start it, or take it out with `balsactl member remove`, before another joins',
        );
      if (!(error instanceof GrpcError)) throw error;
      throw new Refusal(
        status.FAILED_PRECONDITION,
        `${error.message.replace(/^etcdserver: /, '')}; see \`balsactl member list\``,
      );
    }
    let secretsKeys: string;
    try {
      // Read once it is a member: a rotation either sees the member, or has given its key to this server by now.
      secretsKeys = this.#secretsKeysFor(request);
    } catch (error) {
      await membership.remove(added.id);
      throw error;
    }
    const members = (await store.members()).map(({ id, name, peerUrls }) => ({ id, name, peerUrls: [...peerUrls] }));
    return { memberId: added.id, clusterId, members, secretsKeys };
  }

  /** Refuses a server that would not find the cluster's Secrets. */
  #secretsKeysFor({ takesSecretsKeys }: JoinServerRequest): string {
    const set = this.#options.secretsKeys?.set;
    if (set === undefined || set.keys.length === 0) return '';
    if (takesSecretsKeys) return JSON.stringify(set);
    throw new Refusal(
      status.FAILED_PRECONDITION,
      'this cluster encrypts its Secrets, and this balsad is too old to read them: upgrade it, or join it as an agent',
    );
  }

  /** Refuses who holds no fitting token, and names and addresses by which a node could pass for another or for a server. */
  async #admit(
    role: TokenRole,
    node: { token: string; nodeName: string; nodeIp: string; version: string; unixSeconds: bigint },
    source?: string,
  ): Promise<void> {
    const { client, logger } = this.#options;
    const token = await admittedRole(client, node.token);
    if (token === undefined) {
      logger.warn({ node: node.nodeName, address: node.nodeIp }, 'refused a join with an invalid or expired token');
      throw new Refusal(
        status.UNAUTHENTICATED,
        'the token is not known or has expired: make another with `balsactl token create`',
      );
    }
    if (token.role !== role && token.role !== 'server')
      throw new Refusal(
        status.PERMISSION_DENIED,
        `this token is for an agent: make one with \`balsactl token create --role ${role}\``,
      );
    const skew = skewProblem(role, node.version, version);
    if (skew !== undefined) throw new Refusal(status.FAILED_PRECONDITION, skew);
    const wrongClock = clockProblem(node.unixSeconds, Date.now());
    if (wrongClock !== undefined) throw new Refusal(status.FAILED_PRECONDITION, wrongClock);
    const { nodeName, nodeIp } = node;
    if (!/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/.test(nodeName) || nodeName.length > 253)
      throw new Refusal(status.INVALID_ARGUMENT, `node name ${JSON.stringify(nodeName)} is not a DNS-1123 subdomain`);
    if (this.#ownCertificates().some((certificate) => certificate.checkHost(nodeName) !== undefined))
      throw new Refusal(status.ALREADY_EXISTS, `the name ${nodeName} is a server's: choose another with --node-name`);
    const address = this.#unlessOwn(nodeIp);
    const lockout = encryptionLockout(address, [], this.#options.config.podCidr);
    if (lockout !== undefined && (await readEncryptionSetting(client)) === 'wireguard')
      throw new Refusal(status.FAILED_PRECONDITION, lockout);
    for (const present of (await client.list(nodes)).items) {
      if (present.metadata.name !== nodeName) this.#refusePodAddress(address, present);
      const ready = present.status?.conditions?.some(({ type, status: is }) => type === 'Ready' && is === 'True');
      if (present.metadata?.name === nodeName && ready)
        throw new Refusal(
          status.ALREADY_EXISTS,
          `a node ${nodeName} is in the cluster and Ready: choose another --node-name, or delete that node first`,
        );
    }
    await this.#refuseServerName(role, nodeName, nodeIp);
    const holder = await this.#addresses.otherHolder(nodeName, address, source);
    if (holder !== undefined)
      throw new Refusal(status.ALREADY_EXISTS, `the address ${nodeIp} is that of the node ${holder}`);
    await this.#addresses.forget(nodeName);
    logger.info({ node: nodeName, address: nodeIp, role, token: token.id }, 'a node joins');
  }

  async #settings(): Promise<ClusterSettings> {
    const { config, client } = this.#options;
    const slices = await client.list(endpointslices, { namespace: 'default' });
    const own = httpsUrl(config.nodeIp, config.apiPort);
    return {
      podCidr: config.podCidr,
      nodeCidrMaskSize: config.nodeCidrMaskSize,
      serviceCidr: config.serviceCidr,
      nodePortRange: `${config.nodePortRange.from}-${config.nodePortRange.to}`,
      clusterDomain: config.clusterDomain,
      clusterDns: config.clusterDns,
      // This one answers, whatever the endpoints say.
      apiServers: [...new Set([own, ...apiServersOf(slices.items)])],
      externalAddresses: externalAddressesOn(slices.items),
      apiAddress: config.apiAddress ?? '',
      storedSettings: JSON.stringify(this.#options.storedSettings?.() ?? {}),
      disabledParts: [...(config.disable ?? [])],
    };
  }

  #files(): { path: string; text: string }[] {
    const { cas, serviceAccount, retiredPublicKeys, crossSigned } = this.#options.pki;
    return [
      ...caRows.flatMap(({ name }) => [
        // The key goes first: a certificate without its key would look complete.
        { path: `${name}.key`, text: cas[name].key },
        { path: `${name}.crt`, text: cas[name].cert },
      ]),
      { path: 'sa.key', text: serviceAccount.privateKey },
      { path: 'sa.pub', text: serviceAccount.publicKey },
      { path: retiredKeysFile, text: retiredPublicKeys },
      { path: crossSignedFile, text: crossSigned },
    ].filter(({ text }) => text !== '');
  }
}

/** Serves `balsa.join.v1`: TLS, with the CA in the chain, and no client certificate: a token admits the caller. */
export async function startJoinServer(options: JoinServerOptions): Promise<{ port: number; stop(): Promise<void> }> {
  const { listen, pki, logger } = options;
  const joins = new Joins(options);
  const unary =
    <In, Out>(handle: (request: In, source: string | undefined) => Promise<Out>) =>
    (call: ServerUnaryCall<In, Out>, callback: sendUnaryData<Out>): void => {
      const source = canonicalAddress(unbracketHost(call.getPeer().replace(/:\d+$/, '')));
      handle(call.request, source).then(
        (reply) => callback(null, reply),
        (error: unknown) => {
          if (error instanceof Refusal) return callback({ code: error.code, details: error.message });
          logger.error({ err: error }, 'a join failed');
          const details = errorMessage(error);
          callback({
            code: isApiError(error) || error instanceof StoreError ? status.UNAVAILABLE : status.INTERNAL,
            details,
          });
        },
      );
    };
  const handlers: JoinHandlers = {
    proveSecret: (call, callback) => unary(() => joins.proof(call))(call, callback),
    joinAgent: unary((request: JoinAgentRequest, source) => joins.agent(request, source)),
    joinServer: unary((request: JoinServerRequest) => joins.server(request)),
    renewAgent: unary((request: RenewAgentRequest, source) => joins.renewal(request, source)),
    belong: unary((request: BelongRequest) => joins.checkMembership(request)),
    confirmStep: unary((request: ConfirmStepRequest) => joins.confirmation(request)),
  };
  const server = new Server({ 'grpc.max_receive_message_length': 256 * 1024 });
  server.addService(JoinService, handlers);
  const credentials = serverCredentials(
    live<GrpcServerTls>({
      cert: () => `${pki.leaves.control.cert}${pki.cas.ca.cert}`,
      key: () => pki.leaves.control.key,
      renewals: () => pki.renewals,
    }),
  );
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync(hostPort(listen.host, listen.port), credentials, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  logger.info({ port }, 'join server listening');
  return {
    port,
    async stop() {
      server.forceShutdown();
    },
  };
}
