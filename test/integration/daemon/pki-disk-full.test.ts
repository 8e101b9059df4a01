import { X509Certificate } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { configFromArguments } from '../../../daemon/config/config.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { openPki } from '../../../daemon/pki/live-pki.ts';
import { loadOrCreatePki, type Pki, readPair } from '../../../daemon/pki/pki.ts';
import { redateCertificates } from '../../../daemon/pki/testing/dates.ts';
import { isValidAt } from '../../../daemon/transport/tls/bundle.ts';
import { mountTmpfs } from '../../harness/tmpfs.ts';

const dayMs = 86_400_000;
const pairsOf = ({ cas, leaves }: Pki) => Object.entries({ ...cas, ...leaves });
const certificatesIn = (pki: Pki) => Object.fromEntries(pairsOf(pki).map(([name, { cert }]) => [name, cert]));

/** Starts with certificates that were issued so many days ago, on a disk that is full. */
async function startOnFullDisk(t: Test, ageDays: number) {
  const disk = mountTmpfs(t, 'size=512k');
  const config = configFromArguments(['--data-dir', disk, '--node-ip', '10.9.8.1', '--certificate-lifetime', '8760h']);
  const names = Object.keys(certificatesIn(await loadOrCreatePki(config)));
  await redateCertificates(join(disk, 'pki'), new Date(Date.now() - ageDays * dayMs));
  const onDisk = () => Object.fromEntries(names.map((name) => [name, readPair(join(disk, 'pki'), name)?.cert]));
  const before = onDisk();
  t.throws(() => writeFileSync(join(disk, 'filler'), Buffer.alloc(1 << 20)), { code: 'ENOSPC' });
  const logger = createLogger('test', 'silent');
  const warnings = t.capture(logger, 'warn');
  const pki = await openPki(config, logger);
  t.teardown(() => pki.stop());
  t.match(warnings()[0]?.args, [{ err: { code: 'ENOSPC' } }, /the disk is full/]);
  return { pki, before, onDisk, freeDisk: () => rmSync(join(disk, 'filler')) };
}

for (const [what, ageDays, kept] of [
  ['leaves that are due', 300, ['ca', 'apiserver']],
  ['a CA that is due, and expired leaves', 3500, ['ca']],
  ['an expired CA', 4000, []],
] as const)
  await t.test(`a server starts on a full disk with ${what}, and renews when there is room`, async (t) => {
    const { pki, before, onDisk, freeDisk } = await startOnFullDisk(t, ageDays);
    const inUse = certificatesIn(pki);
    const invalid = pairsOf(pki).filter(([, { cert }]) => !isValidAt(new X509Certificate(cert), new Date()));
    t.same(invalid, []);
    t.same(
      ['ca', 'apiserver'].filter((name) => inUse[name] === before[name]),
      kept,
      'what is valid stays in use',
    );
    await pki.renew(new Date());
    t.same(certificatesIn(pki), inUse, 'a retry that fails changes nothing');
    t.same(onDisk(), before);

    freeDisk();
    await pki.renew(new Date());
    t.same(onDisk(), certificatesIn(pki));
    t.not(onDisk()['apiserver'], before['apiserver']);
    t.equal(onDisk()['ca'] !== before['ca'], ageDays > 3285);
  });
