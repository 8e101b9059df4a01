import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { usageOf } from '../../../daemon/host/disk-usage.ts';
import { removeTree } from '../../../daemon/host/files.ts';
import { unmountBelow } from '../../../daemon/host/mount-table.ts';
import { resolveSubPath } from '../../../daemon/kubelet/container/sub-path.ts';
import { emptyDirectory } from '../../../daemon/kubelet/pod-files/remove.ts';
import { applyFsGroup } from '../../../daemon/kubelet/volumes/ownership.ts';
import { isolatedFiles, isResponding, NotRespondingError } from '../../../daemon/lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { mountShare, waitingThreads } from '../../harness/share.ts';

function scratch(t: Test): string {
  const root = fs.mkdtempSync(join(tmpdir(), 'balsa-volume-'));
  t.teardown(async () => {
    await unmountBelow(root);
    await removeTree(root);
  });
  return root;
}

const latin1 = (path: string): Buffer => Buffer.from(path, 'latin1');
const withFsGroup = { spec: { securityContext: { fsGroup: 2000, fsGroupChangePolicy: 'OnRootMismatch' } } };
const children = (): number[] =>
  execFileSync('pgrep', ['-P', String(process.pid)], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .map(Number);

/** The kubelet's calls on users' directories, with odd content and with a share that hangs. */
if (inPrivateNetwork(t, import.meta.url)) {
  t.test('with a frozen share', async (t) => {
    const root = scratch(t);
    const nas = join(root, 'deep/nas');
    const share = await mountShare(nas);
    t.teardown(share.remove);
    await share.freeze();

    const paths = Array.from({ length: 130 }, (_, index) => join(nas, String(index)));
    const ask = (timeoutMs: number) => Promise.all(paths.map((path) => isResponding(path, { timeoutMs })));
    for (const timeoutMs of [20, 40, 60]) t.notOk((await ask(timeoutMs)).includes(true));
    await eventually('one thread for each path', () => waitingThreads(children()) === paths.length);

    // It waits for the directory's lock, which no signal interrupts.
    const abandoning = new AbortController();
    const stuck = runProgram('stat', [`${nas}/x`], { signal: abandoning.signal });
    await eventually('a stuck program', () => waitingThreads(children()) > paths.length);
    abandoning.abort();
    await t.rejects(stuck, { name: 'AbortError' });
    await t.rejects(runProgram('stat', [`${nas}/x`]), /an earlier run is stuck/, 'it is not started again');

    await t.rejects(isolatedFiles(nas, { timeoutMs: 20 }).open(nas, 0), NotRespondingError);
    await t.rejects(isolatedFiles(nas, { signal: AbortSignal.timeout(20) }).stat(nas), { name: 'TimeoutError' });
    t.equal(await resolveSubPath(root, 'a\u2028b'), join(root, 'a\u2028b'), 'other paths are served');

    fs.writeFileSync(latin1(`${root}/deep/caf\xe9`), '');
    t.equal(await usageOf([root, nas], 'inodes'), 2, 'du goes around the mount');
    await emptyDirectory(root);
    t.same([fs.readdirSync(root), fs.readdirSync(`${root}/deep`)], [['deep'], ['nas']], 'and so does eviction');

    await share.thaw();
    await eventually('all paths respond', async () => !(await ask(5000)).includes(false));
    await t.resolves(runProgram('stat', [`${nas}/x`]));
  });

  t.test('a killed file process is replaced', async (t) => {
    const files = isolatedFiles('/');
    const pid = await files.readlink('/proc/self');
    process.kill(Number(pid), 'SIGKILL');
    await t.resolves(eventually('another', async () => (await files.readlink('/proc/self')) !== pid));
  });

  t.test('fsGroup takes any name, reports what refuses, and follows no link', async (t) => {
    const [root, outside] = [scratch(t), scratch(t)];
    const file = latin1(`${root}/d\xff/caf\xe9\n`);
    for (const name of ['d\xff', '.snapshot']) fs.mkdirSync(latin1(`${root}/${name}`));
    fs.writeFileSync(file, '');
    fs.chmodSync(file, 0o4770);
    fs.symlinkSync(outside, `${root}/link`);
    fs.symlinkSync(root, `${outside}/volume`);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'ro', 'tmpfs', `${root}/.snapshot`]);
    const warnings: string[] = [];
    await applyFsGroup(withFsGroup, `${outside}/volume`, false, { warn: (_, message) => warnings.push(message) });
    t.match(fs.statSync(file), { gid: 2000, mode: 0o104770 });
    t.match(fs.statSync(root), { gid: 2000, mode: 0o42770 });
    t.match(fs.statSync(outside), { gid: 0, mode: 0o40700 });
    t.match(warnings, [/to 1 of the files .*EROFS.*\.snapshot/]);
  });

  t.test('an interrupted change of fsGroup is finished under OnRootMismatch', async (t) => {
    const root = scratch(t);
    fs.writeFileSync(`${root}/file`, '');
    const files = { ...isolatedFiles(root), lstat: () => Promise.reject(new NotRespondingError(root)) };
    await t.rejects(applyFsGroup(withFsGroup, root, false, { files }), NotRespondingError);
    await applyFsGroup(withFsGroup, root, false);
    t.equal(fs.statSync(`${root}/file`).gid, 2000);
  });

  t.test('trees with odd names, or deeper than PATH_MAX, are removed', async (t) => {
    const [odd, deep] = [scratch(t), scratch(t)];
    fs.mkdirSync(latin1(`${odd}/\xff/\xe9`), { recursive: true });
    execFileSync('mkdir', ['-p', `${'d'.repeat(200)}/`.repeat(25)], { cwd: deep });
    await Promise.all([odd, deep].map(removeTree));
    t.same([odd, deep].filter(fs.existsSync), []);
  });
}
