import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { loadConfig } from '../config/config.ts';
import { refuseEmptyStart } from './earlier-cluster.ts';

const root = t.testdir();
const snapshotOf = (day: number) => `snapshots/2026-01-0${day}T00-00-00.000Z.snapshot`;
const cleaned = { 'format.json': '{"format":1,"writtenBy":"0.4.0"}', [snapshotOf(1)]: '', 'local-path/pvc-a/file': '' };

function startWith(files: Record<string, string | Buffer>, flags = {}): Promise<void> {
  const dataDir = mkdtempSync(join(root, 'data-'));
  const config = loadConfig({ dataDir, nodeName: 'n1', nodeIp: '192.0.2.1', ...flags }, {});
  for (const name of ['store/lost+found', 'kubelet/pods']) mkdirSync(join(dataDir, name), { recursive: true });
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dataDir, name)), { recursive: true });
    writeFileSync(join(dataDir, name), content);
  }
  return refuseEmptyStart(config);
}

t.test('one trace is enough to refuse an empty start', async (t) => {
  const waysOut = /mount it.*snapshot restore.*balsad rejoin.*--clean --keep-volumes/;
  for (const name of ['node.kubeconfig', 'store-position', 'pki/secrets-keys.json', 'history/a', 'kubelet/pods/a'])
    await t.rejects(startWith({ ...cleaned, [name]: '' }), waysOut, name);
  await t.rejects(startWith({ 'format.json': '{"format":2,"writtenBy":"0.4.0"}' }), waysOut);
  await t.rejects(startWith({ [snapshotOf(1)]: '' }), /found: snapshots.*move what was found away/);
});

t.test('a first start, also an interrupted one, and a join go ahead', async (t) => {
  await t.resolves(startWith(cleaned));
  await t.resolves(startWith({ 'pki/ca.key': '', 'pki/sa.key': '', 'manifests/a.yaml': '', 'images/a.tar': '' }));
  await t.resolves(
    startWith({ ...cleaned, 'pki/admin.crt': '', 'containerd/root/a': '', 'restored-options.json': '' }),
  );
  await t.resolves(startWith({ 'pki/secrets-keys.json': '' }, { join: '192.0.2.2', role: 'server' }));
});

t.test('the refusal names the newest snapshot that is intact', async (t) => {
  const content = Buffer.alloc(1 << 17, 1);
  const intact = Buffer.concat([content, createHash('sha256').update(content).digest()]);
  const damaged = Buffer.from(intact).fill(0, 10, 11);
  const files = { [snapshotOf(1)]: intact, [snapshotOf(2)]: intact, [snapshotOf(3)]: damaged };
  await t.rejects(startWith(files), /is damaged. The newest intact snapshot here is \S+01-02T/);
  await t.rejects(startWith({ [snapshotOf(3)]: damaged }), /All snapshots here are damaged/);
});
