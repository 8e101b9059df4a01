import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { type SettingsRecord, settleNewCluster } from '../settings/settings-record.ts';
import { encryptionOfNewCluster } from './network-encryption.ts';

const logger = createLogger('test', 'silent');
/** No packet is sent to it. */
const publicIp = '--node-ip=11.0.0.1';
const encryptionWith = (...flags: string[]) =>
  encryptionOfNewCluster(configFromArguments(flags), logger, async () => {});

t.test('a new cluster on a public address encrypts, unless its owner has chosen otherwise', async (t) => {
  t.equal(await encryptionWith(publicIp), 'wireguard');
  t.equal(await encryptionWith(publicIp, '--network-encryption=none'), undefined);
  t.equal(await encryptionWith(publicIp, '--disable=network'), undefined);
  for (const address of ['192.168.1.2', '10.0.0.2', '100.64.0.2'])
    t.equal(await encryptionWith(`--node-ip=${address}`), undefined, address);
});

t.test('a host without WireGuard starts its cluster in plain text', async (t) => {
  const lacksIt = () => Promise.reject(new Error('this kernel has no WireGuard'));
  t.equal(await encryptionOfNewCluster(configFromArguments([publicIp]), logger, lacksIt), undefined);
});

t.test("the choice becomes the cluster's setting", async (t) => {
  const record = { settings: {}, unsettled: [] } as unknown as SettingsRecord;
  settleNewCluster(record, 'first', { networkEncryption: 'wireguard' });
  t.has(record.settings['networkEncryption'], { value: 'wireguard', origin: 'creation' });
});
