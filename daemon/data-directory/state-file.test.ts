// A flipped bit in a state file changes nothing that the node cannot learn again, or the file is refused by name.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { addToKeyFile, keyFileOf, readKeyFile } from '../secrets-encryption/key-file.ts';
import { nextKey, noKeys } from '../secrets-encryption/key-set.ts';
import { readMembership, writeMembership } from './membership-file.ts';

function unnoticedFlips(file, read) {
  const [intact, expected] = [readFileSync(file), read()];
  return [...intact.keys()].filter((at) => {
    writeFileSync(file, intact.with(at, intact[at] ^ 1));
    try {
      return !isDeepStrictEqual(read(), expected);
    } catch (error) {
      return !error.message.includes(file);
    }
  });
}

const settings = { podCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/12', clusterDomain: 'cluster.local' };
const membership = {
  role: ['agent'],
  nodeName: 'a',
  nodeIp: '10.0.0.2',
  settings,
  apiServers: ['https://10.0.0.1:6443'],
};

t.test('the keys of Secrets', async (t) => {
  const [dataDir, key] = [t.testdir(), nextKey(noKeys)];
  addToKeyFile(dataDir, { format: 1, active: key.name, keys: [key] });
  t.strictSame(
    unnoticedFlips(keyFileOf(dataDir), () => [readKeyFile(dataDir).active, readKeyFile(dataDir).keys]),
    [],
  );
});

t.test('cluster.json', async (t) => {
  const dataDir = t.testdir();
  writeMembership(dataDir, membership);
  const read = () => ['role', 'nodeName', 'settings'].map((name) => readMembership(dataDir)[name]);
  t.strictSame(unnoticedFlips(join(dataDir, 'cluster.json'), read), []);
});

t.test('what an earlier release changes in cluster.json is no damage', async (t) => {
  const dataDir = t.testdir();
  const file = join(dataDir, 'cluster.json');
  const dualStack = { ...settings, podCidr: '10.244.0.0/16,fd00::/56', serviceCidr: '10.96.0.0/12,fd01::/112' };
  const changes = { nodeIp: '10.0.0.9', apiServers: ['https://[fd02::1]:6443'], settings: dualStack };
  writeMembership(dataDir, membership);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...changes }));
  t.strictSame(readMembership(dataDir), { ...membership, ...changes });
});
