// The way to a copy's peer.
import { secrets } from '../../../apimachinery/types/resources.ts';
import { withTimeout } from '../../../lib/bounded-wait.ts';
import { probeTcp } from '../../../transport/tcp-probe.ts';
import { secretOf } from '../rules/record.ts';
import { reportOf } from '../rules/report.ts';
import { type Addresses, addressesBetween } from './drbd/addresses.ts';
import { type Findings, fromServer, type NodeContext } from './node-context.ts';

const probeTimeoutMs = 1500;

export class PeerLink {
  readonly #context: NodeContext;
  /** The addresses that the device is known to use, as JSON. */
  #checked: string | undefined;
  #isLastConnection = false;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  async connect({ volume, record, peer, copy }: Findings, discardsOwnData: boolean): Promise<void> {
    const { port } = record;
    if (peer === undefined || port === undefined) throw new Error('the record names no peer and no port');

    const key = secretOf(volume.metadata.name ?? '', record);
    const { data } = await fromServer(this.#context.client.get(secrets, key));
    const secret = Buffer.from(data?.['secret'] ?? '', 'base64').toString();
    if (secret === '') throw new Error(`the Secret ${key.namespace}/${key.name} is empty`);

    const addresses = await this.#addressesTo(peer.node);
    await copy.files.forgetCleanStop();
    this.#isLastConnection = false;
    await copy.device.connect({ addresses, port, secret, discardsOwnData });
    this.#checked = JSON.stringify(addresses);
  }

  get isLastConnection(): boolean {
    return this.#isLastConnection;
  }

  /** DRBD would otherwise reconnect by itself, and resync, while balsad is stopped or reaches no server. */
  async preventReconnection({ copy }: Findings): Promise<void> {
    await copy.device.preventReconnection();
    this.#isLastConnection = true;
  }

  /** Whether the device uses other addresses than it should, as after WireGuard was turned on. */
  async isStale({ record: { port }, peer, copy }: Findings): Promise<boolean> {
    if (peer === undefined || port === undefined) return false;

    const addresses = await this.#addressesTo(peer.node);
    if (JSON.stringify(addresses) === this.#checked) return false;
    if (await copy.device.hasOtherEndpoints(addresses, port)) return true;
    this.#checked = JSON.stringify(addresses);
    return false;
  }

  /** Whether the peer has room for the volume, and waits for a connection that can reach it. */
  async isPeerListening({ volume, record: { port }, peer, copy }: Findings): Promise<boolean> {
    if (peer === undefined || port === undefined) return false;

    const { device, imageBytes = 0 } = reportOf(volume, peer);
    if (device?.role !== 'Secondary' || imageBytes < (await copy.device.sizeBytes())) return false;

    const { own: from, peer: to } = await this.#addressesTo(peer.node);
    return (await probeTcp({ from, to, port }, withTimeout(this.#context.signal, probeTimeoutMs))) === 'accepted';
  }

  async #addressesTo(peerNode: string): Promise<Addresses> {
    const { nodeNamed, nodeName } = this.#context;
    return addressesBetween(await nodeNamed(nodeName), await nodeNamed(peerNode));
  }
}
