import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { configFromArguments } from '../../daemon/config/config.ts';
import { loadOrCreatePki } from '../../daemon/pki/pki.ts';
import { redateCertificates } from '../../daemon/pki/testing/dates.ts';
import { gatherNodeFacts } from './node-facts.ts';

t.test('what a data directory says of its node', async (t) => {
  const dataDir = t.testdir();
  t.match(gatherNodeFacts(join(dataDir, 'none')), { cas: { length: 0 }, lastAddress: undefined, problem: undefined });
  await loadOrCreatePki(configFromArguments(['--data-dir', dataDir, '--node-ip', '203.0.113.9']));
  await redateCertificates(join(dataDir, 'pki'), new Date(0));
  const facts = gatherNodeFacts(dataDir);
  t.equal(facts.lastAddress, '203.0.113.9');
  t.not(facts.address, facts.lastAddress);
  t.same(
    facts.cas.map(({ validTo, isOwn }) => `${validTo.getUTCFullYear()} ${isOwn}`),
    Array(3).fill('1979 true'),
  );
  writeFileSync(join(dataDir, 'pki/ca.crt'), 'damaged');
  t.match(gatherNodeFacts(dataDir).problem, /ca\.crt holds no certificate/);
});

t.test('a data directory that is a file is a problem', async (t) => {
  t.match(gatherNodeFacts(join(t.testdir({ file: '' }), 'file')), { problem: /ENOTDIR/ });
});
