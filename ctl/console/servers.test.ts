import t from 'tap';
import { readExpiredCertificates } from './servers.ts';

const answering = (reply: object) =>
  ({ status: (_: unknown, done: (error: null, reply: object) => void) => done(null, reply) }) as never;

t.test('the overview has the expired certificates for which status exits with 1', async (t) => {
  const problem = (id: string, kind: string, level: string) => ({ id, kind, level, summary: id, cause: 'why' });
  const problems = [
    problem('expired', 'CertificateExpired', 'down'),
    problem('silenced', 'CertificateExpired', 'down'),
    problem('unused', 'CertificateExpired', 'will-break'),
    problem('crashing', 'KeepsCrashing', 'down'),
  ];
  const reply = { judgement: JSON.stringify({ problems }), silences: [{ id: 'silenced', coversDown: true }] };
  t.strictSame(await readExpiredCertificates(answering(reply)), ['expired: why']);
  t.strictSame(await readExpiredCertificates(answering({ silences: [] })), [], 'an earlier server');
});
