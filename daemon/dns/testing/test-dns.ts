import { createSocket } from 'node:dgram';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DecodedPacket, decode, encode, type OptAnswer, type Question } from 'dns-packet';
import { namespaces } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { type Dns, type DnsOptions, startDns } from '../dns.ts';
import { stopResponder } from '../responder.ts';

/** A loopback address that no other test process has. */
export const ownAddress = `127.${(process.pid >> 16) + 64}.${(process.pid >> 8) & 255}.${process.pid & 255}`;
let lastPort = 5300;
export const nextPort = (): number => ++lastPort;

export function question(name: string, type: string, edns?: { udpPayloadSize: number; ednsVersion?: number }): Buffer {
  const additionals = edns === undefined ? [] : [{ type: 'OPT', name: '.', ...edns } as OptAnswer];
  return encode({ type: 'query', id: 4242, flags: 0x100, questions: [{ name, type } as Question], additionals });
}

export function frame(message: Buffer): Buffer {
  return Buffer.concat([Buffer.from([message.length >> 8, message.length & 255]), message]);
}

/** The real responder on loopback, fed from a fake API that has the namespace `default`. */
export class TestDns {
  readonly client = new FakeClient();
  readonly runDir = mkdtempSync(join(tmpdir(), 'balsa-dns-'));
  readonly listen = { host: ownAddress, port: nextPort() };
  dns: Dns | undefined;

  constructor(test: { teardown(handler: () => Promise<void>): void }) {
    this.client.seed(namespaces, { metadata: { name: 'default' }, spec: {} });
    test.teardown(async () => {
      await this.dns?.stop();
      await stopResponder(this.runDir);
      rmSync(this.runDir, { recursive: true });
    });
  }

  /** Stops the part that is in balsad, if it runs, and starts it again. Resolves when the responder listens. */
  async start(options: Partial<DnsOptions> = {}): Promise<Dns> {
    await this.dns?.stop();
    const { client, runDir, listen } = this;
    const logger = createLogger('dns', process.env['BALSA_LOG_LEVEL'] ?? 'silent');
    const program = process.env['BALSA_TEST_DNS_PROGRAM'];
    const settings = { clusterDomain: 'cluster.local', upstreams: [], provideService: false, logger };
    this.dns = await startDns({ client, runDir, listen, ...settings, ...(program && { program }), ...options });
    await this.dns.listening;
    return this.dns;
  }

  /** Sends the messages from one socket, once, and returns the first response. */
  udp(messages: readonly Buffer[], from = '127.0.0.1'): Promise<Buffer> {
    const socket = createSocket('udp4');
    return new Promise<Buffer>((resolve, reject) => {
      setTimeout(() => reject(new Error('no response')), 30_000).unref();
      socket.on('error', reject).on('message', resolve);
      socket.bind(0, from, () =>
        socket.connect(this.listen.port, this.listen.host, () => {
          for (const message of messages) socket.send(message);
        }),
      );
    }).finally(() => socket.close());
  }

  /** Sends `bytes`, closes this side, and returns all responses. */
  async tcp(bytes: Buffer): Promise<Buffer[]> {
    const socket = connect({ ...this.listen, allowHalfOpen: true }).end(bytes);
    const received = Buffer.concat(await socket.toArray());
    const responses: Buffer[] = [];
    for (let at = 0; at < received.length; at += 2 + received.readUInt16BE(at))
      responses.push(received.subarray(at + 2, at + 2 + received.readUInt16BE(at)));
    return responses;
  }

  async ask(name: string, type = 'A', protocol: 'udp' | 'tcp' = 'udp'): Promise<DecodedPacket> {
    const query = question(name, type);
    return decode(protocol === 'udp' ? await this.udp([query]) : (await this.tcp(frame(query)))[0]!);
  }
}
