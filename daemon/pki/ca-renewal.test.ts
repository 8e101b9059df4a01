import { X509Certificate } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { isValidAt } from '../transport/tls/bundle.ts';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { renewedCa } from './ca-renewal.ts';
import { loadOrCreatePki } from './pki.ts';
import { caIn } from './rotation.ts';
import { redateCertificates } from './testing/dates.ts';

const inYear = (year: number): Date => new Date(Date.UTC(year, 5));
const configIn = (dataDir: string) => configFromArguments(['--data-dir', dataDir, '--node-ip', '10.9.8.1']);

for (const [what, made, now] of [
  ['in 1970', 1970, 2027],
  ['in the future', 2045, 2027],
  ['ten years ago', 2027, 2037],
  ['eleven years ago', 2027, 2038],
] as const)
  t.test(`a CA made ${what} is renewed with its key`, async (t) => {
    const config = configIn(t.testdir());
    const before = await loadOrCreatePki(config, inYear(2027));
    await redateCertificates(join(config.dataDir, 'pki'), inYear(made));
    const after = await loadOrCreatePki(config, inYear(now));
    for (const [name, { cert }] of Object.entries({ ...after.cas, ...after.leaves }))
      t.ok(isValidAt(new X509Certificate(cert), inYear(now)), name);
    const ca = new X509Certificate(after.cas.ca.cert);
    const oldLeaf = new X509Certificate(before.leaves.admin.cert);
    t.ok(ca.ca && oldLeaf.checkIssued(ca) && oldLeaf.verify(ca.publicKey), 'what it signed stays good');
    t.equal(isValidAt(ca, inYear(made + 1)), made !== 1970, 'it loses no plausible time');
    t.same((await loadOrCreatePki(config, inYear(now))).cas, after.cas, 'once');
  });

t.test('nothing is issued under an implausible clock', async (t) => {
  const config = configIn(t.testdir());
  await t.rejects(loadOrCreatePki(config, inYear(1970)), /clock says 1970/);
  t.same(readdirSync(config.dataDir), []);
  const ca = await createCa('kubernetes', inYear(2027));
  await t.rejects(issue(ca, { commonName: 'x', usages: ['client'], days: 1 }, inYear(1970)), /clock says 1970/);
});

t.test("a user's own CA is not extended, and stops the start once it has expired", async (t) => {
  const ca = await createCa('Example Corp', inYear(2027), 400);
  t.equal(await renewedCa(ca, 'kubernetes', 'ca.crt', inYear(2028)), ca);
  await t.rejects(
    renewedCa(ca, 'kubernetes', 'ca.crt', inYear(2029)),
    /the CA ca\.crt is valid from .* replace the file/,
  );
});

t.test('the record of a finished rotation does not undo a renewal', async (t) => {
  const rotated = await createCa('kubernetes', inYear(2027));
  const renewed = await renewedCa(rotated, 'kubernetes', 'ca.crt', inYear(2038));
  t.same(caIn('forget', renewed, rotated), renewed);
});
