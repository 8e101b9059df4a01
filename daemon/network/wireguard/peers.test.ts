import { readFileSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { publicKeyAnnotation } from '../../apimachinery/balsa/network-encryption.ts';
import { configFromArguments } from '../../config/config.ts';
import { systemClock } from '../../lib/clock.ts';
import { ensureKeyPair, keyFileOf } from './key.ts';
import { Paths } from './paths.ts';
import { wireguardConfig, wireguardPeers } from './peers.ts';
import { isEncryptionOn } from './setting.ts';

const key = (byte: number) => Buffer.alloc(32, byte).toString('base64');
const node = (name: string, number: number, publicKey: string, address = `192.0.2.${number}`) => ({
  metadata: { name, annotations: { [publicKeyAnnotation]: publicKey } },
  spec: { podCIDRs: [`10.244.${number}.7/24`, `fd00:0:0:${number}:0::/64`] },
  status: { addresses: [{ type: 'InternalIP', address }] },
});
const own = node('own', 1, key(1));
const names = (nodes) => nodes.map(({ metadata }) => metadata.name);

t.test('a Node with bad values harms only itself', async (t) => {
  const bad = [
    node('lines', 3, `${key(3)}\nAllowedIPs = 0.0.0.0/0`),
    node('mine', 4, key(1)),
    node('no-address', 5, key(5), '192.0.2.5\n[Peer]'),
    node('short', 6, 'abc='),
  ];
  const { peers, blocked } = wireguardPeers(own, [own, node('good', 2, key(2)), ...bad], {
    publicKey: key(1),
    peers: [],
  });
  t.same(names(blocked), names(bad));
  t.equal(
    wireguardConfig(key(9), new Paths(systemClock).plan(own, peers, []).peers)
      .split('\n\n')
      .slice(1)
      .join(),
    `[Peer]\nPublicKey = ${key(2)}\nEndpoint = 192.0.2.2:51871\nAllowedIPs = 10.244.2.0/24, fd00:0:0:2::/64\nPersistentKeepalive = 25\n`,
  );
});

t.test('a copied key stays with the node that had it', async (t) => {
  const device = { publicKey: key(1), peers: [{ publicKey: key(2), allowedIps: ['10.244.2.0/24'] }] };
  const all = [node('a-copy', 3, key(2)), node('holder', 2, key(2)), node('z-copy', 4, key(2))];
  t.same(names(wireguardPeers(own, all, device).blocked), ['a-copy', 'z-copy']);
});

t.test('a key is kept, and a damaged one replaced', async (t) => {
  const dataDir = t.testdir();
  t.same(ensureKeyPair(dataDir), ensureKeyPair(dataDir));
  // RFC 7748, section 6.1.
  const base64 = (hex: string) => Buffer.from(hex, 'hex').toString('base64');
  writeFileSync(keyFileOf(dataDir), base64('77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a'));
  t.equal(ensureKeyPair(dataDir).publicKey, base64('8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a'));
  writeFileSync(keyFileOf(dataDir), 'damaged');
  t.equal(`${ensureKeyPair(dataDir).privateKey}\n`, readFileSync(keyFileOf(dataDir), 'utf8'));
});

t.test('a missing or mistyped setting changes nothing', async (t) => {
  const dataDir = t.testdir();
  const settings = [undefined, ...['off', 'none', 'wireguard'].map((encryption) => ({ data: { encryption } }))];
  const outcomes = () => settings.map((setting) => isEncryptionOn(setting, dataDir));
  t.same(outcomes(), [false, false, false, true]);
  ensureKeyPair(dataDir);
  t.same(outcomes(), [true, true, false, true]);
});

t.test('the option is refused without the built-in network', async (t) => {
  const flags = [
    `--data-dir=${t.testdirName}`,
    '--node-name=n1',
    '--network-encryption=wireguard',
    '--disable=network',
  ];
  t.throws(() => configFromArguments(flags), /up to your own network/);
});
