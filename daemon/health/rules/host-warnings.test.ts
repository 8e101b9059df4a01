import { readFileSync } from 'node:fs';
import t from 'tap';
import { certificateDates } from '../../pki/certificate-dates.ts';
import { createCa } from '../../transport/tls/certificate.ts';
import { certificateWarning, fixedNodejs, nodejsWarning } from './host-warnings.ts';

t.test('a Node.js is outdated before the fixed release', async (t) => {
  const versions = ['26.9.0', '26.13.0', '26.13.1', '26.100.0', '27.0.0'];
  t.strictSame(versions.filter(nodejsWarning), ['26.9.0', '26.13.0']);
  const page = readFileSync(new URL('../../../docs/reference/advisories.md', import.meta.url), 'utf8');
  t.ok(page.includes(fixedNodejs), 'the manual names that release too');
});

t.test("a node's certificate is reported once its renewal is overdue, however short its life", async (t) => {
  const start = Date.parse('2026-01-01T00:00:00Z');
  const causeAfter = async (share: number, days: number) => {
    const dates = certificateDates({ ca: await createCa('ca', new Date(start), days) });
    return certificateWarning(dates, start + share * days * 86_400_000)?.cause;
  };
  t.equal(await causeAfter(0.72, 1 / 1440), undefined);
  t.match(await causeAfter(0.8, 1 / 1440), /^pki\/ca.crt expires on 2026-01-01T00:01/);
  t.equal(await causeAfter(0.9, 365), undefined);
  t.match(await causeAfter(1.1, 365), /^pki\/ca.crt expired on 2027-01-01/);
});
