import { X509Certificate } from 'node:crypto';
import * as fc from 'fast-check';
import t from 'tap';
import { attribute, ids, specRequest, stringTags } from '../../apimachinery/testing/certificate-requests.ts';
import { createCa } from '../../transport/tls/certificate.ts';
import { commonNameOf, valuesOf } from '../../transport/tls/subject.ts';
import { judgeRequest, signers } from './request.ts';
import { signRequest } from './sign.ts';

const ca = await createCa('ca', new Date());
const usages = ['digital signature', 'client auth'];
const judge = (signerName: string, subject: Parameters<typeof specRequest>[0]) =>
  judgeRequest({ metadata: {}, spec: { request: specRequest(subject), signerName, usages } });

/** The subject as the API server's TLS stack reads it from the signed certificate. */
async function signedSubject(...request: Parameters<typeof judge>) {
  const judged = judge(...request);
  if (judged === undefined || 'problem' in judged) throw new Error(`not signed: ${judged?.problem}`);
  return new X509Certificate(await signRequest(ca, judged, usages, undefined, new Date())).toLegacyObject().subject;
}

t.test('authentication reads the user and the groups that admission saw', async (t) => {
  const unit = fc.constantFrom(
    'system:masters',
    'a',
    '#',
    '0c',
    '"',
    '\\',
    '\0',
    '\n',
    ' ',
    '+O=',
    ',',
    '\ufeff',
    'é',
    '😀',
  );
  const text = fc.string({ unit, minLength: 1, maxLength: 3 });
  const property = fc.property(text, fc.array(text, { maxLength: 3 }), async (user, groups) => {
    const rdn = [...groups.map((group) => attribute(ids.O, group)), attribute(ids.CN, user)];
    const subject = await signedSubject(signers.apiClient, [rdn]);
    return JSON.stringify([commonNameOf(subject), valuesOf(subject.O)]) === JSON.stringify([user, groups]);
  });
  await t.resolves(fc.assert(property, { numRuns: 30 }));
});

t.test('a certificate has only the attributes that were checked', async (t) => {
  const asked = [
    attribute(ids.CN, 'root'),
    attribute(ids.uid, '1'),
    attribute(ids.OU, 'sales'),
    attribute(ids.CN, 'jane'),
  ];
  t.strictSame({ ...(await signedSubject(signers.apiClient, asked)) }, { OU: 'sales', CN: 'jane' });
});

t.test("a node's certificate names no other node as its holder", async (t) => {
  const asked = [attribute(ids.OU, 'n2'), attribute(ids.OU, 'n1'), attribute(ids.O, 'system:nodes')];
  const subject = await signedSubject(signers.kubeletClient, [...asked, attribute(ids.CN, 'system:node:n1')]);
  t.same(valuesOf(subject.OU), ['n1']);
});

t.test('a stored request that cannot be read fails, and that of another signer is left alone', async (t) => {
  const subject = [attribute(ids.O, 'system:masters', stringTags.numeric)];
  t.match(judge(signers.apiClient, subject), { problem: /x509: invalid subject/ });
  t.equal(judge('example.com/other', subject), undefined);
});
