// The two ends of a copy between nodes, with the real rsync, joined by a socket.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { wrapperFor } from '../../../daemon/volumes/backups/node/reading/private-mount.ts';
import { Interrupted } from '../../../daemon/volumes/operations/node/copy/copy-program.ts';
import { commonOptions, receivePass } from '../../../daemon/volumes/operations/node/copy/receiver.ts';
import { sendPass, serverOptionsOf } from '../../../daemon/volumes/operations/node/copy/sender.ts';
import { holeBytesIn } from '../../../daemon/volumes/operations/node/copy/source-facts.ts';
import type { CopyPass } from '../../../daemon/volumes/operations/rules/copy-pass.ts';
import { manifestOf, writeOddFiles } from '../../harness/volumes.ts';

t.setTimeout(300_000);

const sh = (cwd: string, script: string) => execFileSync('sh', ['-ec', script], { cwd, encoding: 'latin1' });
const flipByte = (file: string) =>
  `touch -r ${file} ../time; printf X | dd of=${file} bs=1 seek=3 conv=notrunc status=none; touch -r ../time ${file}`;

async function socketPair(path: string): Promise<[Socket, Socket]> {
  const server = createServer({ allowHalfOpen: true }).listen(path);
  const near = connect({ path, allowHalfOpen: true });
  const [far] = await once(server, 'connection');
  server.close();
  for (const socket of [near, far]) socket.on('error', () => {});
  return [near, far];
}

function copier(t: Test, targetType?: string) {
  const root = temporaryDirectory(t);
  const [source, target] = [join(root, 'source'), join(root, 'target')];
  for (const directory of [source, target]) mkdirSync(directory);
  if (targetType) execFileSync('mount', ['-t', ...targetType.split(' '), 'none', target]);
  t.teardown(() => {
    if (targetType) execFileSync('umount', [target]);
  });
  const view = '/run/balsa-volumes/test';
  async function pass(
    kind: CopyPass['kind'],
    {
      cutAfter = Infinity,
      abortAfter = Infinity,
      ...fields
    }: Partial<CopyPass> & { cutAfter?: number; abortAfter?: number } = {},
  ) {
    const [near, far] = await socketPair(join(root, 'socket'));
    const ending = new AbortController();
    const { signal } = ending;
    let bytes = 0;
    const onData = (count: number) => {
      bytes += count;
      if (bytes > cutAfter) far.destroy();
      if (bytes > abortAfter) ending.abort(new Error('aborted'));
    };
    const [received, sent] = await Promise.allSettled([
      receivePass(
        { stream: near, path: target, lists: join(root, 'lists'), signal, onData },
        { kind, ...fields },
      ).finally(() => near.unpipe().resume().end()),
      sendPass({ stream: far, path: view, wrap: wrapperFor({ directory: source }, view), signal }, { kind }).finally(
        () => far.unpipe().resume().end(),
      ),
    ]);
    for (const socket of [near, far]) socket.destroy();
    if (received.status === 'rejected')
      throw sent.status === 'rejected' && !(sent.reason instanceof Interrupted) ? sent.reason : received.reason;
    if (sent.status === 'rejected') throw sent.reason;
    return { ...received.value, bytes };
  }
  async function last() {
    const result = await pass('Last', { closes: true });
    return result.differs ? pass('Last', { closes: true, isRepeated: true }) : result;
  }
  const assertEqual = (what: string) => t.same(manifestOf(target), manifestOf(source), what);
  return { root, source, target, pass, last, assertEqual };
}

await t.test('odd files survive, and the last pass finds each kind of change', async (t) => {
  const { source, target, pass, last, assertEqual } = copier(t);
  writeOddFiles(source);
  sh(source, 'mknod null c 1 3; mknod disk b 7 200; head -c 3000000 /dev/urandom > large; chown 5:6 .; chmod 2750 .');
  await pass('Bulk');
  sh(target, flipByte('random'));
  await pass('Live');
  assertEqual('the first comparison mends a damaged copy');
  t.equal(statSync(join(target, 'disk')).rdev, statSync(join(source, 'disk')).rdev);
  t.equal((await pass('Bulk')).bytes + (await last()).bytes, 0, 'nothing is sent again');

  const changes: Record<string, string> = {
    'the same size and mtime': flipByte('plain'),
    'the root alone': 'chmod 711 .; setfattr -n user.root -v 1 .',
    'attributes and ACLs': 'setfattr -x user.text attributes; setfacl -b acl; setfacl -m u:9:r random; chown 7 nothing',
    'a file with capabilities': 'getfattr -dm- capable > ../saved; echo more >> capable; setfattr --restore ../saved',
    'a renamed directory with one name of a linked file': 'mv deep renamed',
    'parted links': 'rm link-2; echo other > link-2',
    'new links': 'ln random private/random; ln -f link-2 plain',
    'changed types': 'rm -r renamed fifo to-directory; echo > renamed; mkdir fifo to-directory; echo > to-directory/x',
    'odd names':
      'for name in ./* ./.hidden; do [ ! -f "$name" ] || [ -h "$name" ] || [ "$name" = ./large ] || echo >> "$name"; done',
    'a hole': 'fallocate -p -o 0 -l 2900000 large',
  };
  for (const [name, script] of Object.entries(changes)) {
    sh(source, script);
    const { bytes } = await last();
    assertEqual(name);
    t.ok(bytes < 3_000_000, `${bytes} bytes were sent`);
    await pass('Live');
  }
  sh(target, `${flipByte('random')}; rm nothing; echo > extra`);
  await last();
  assertEqual('a copy that was changed between the passes');
});

await t.test('a write through a mapping that was dirty before the pass is not missed', async (t) => {
  // On the same file system, the target's sync would do the source's too.
  const { source, pass, last, assertEqual } = copier(t, 'tmpfs');
  sh(source, 'head -c 8192 /dev/urandom > mapped');
  const program = `import mmap, sys
file = open('mapped', 'r+b'); pages = mmap.mmap(file.fileno(), 0)
for line in sys.stdin: pages[0:2] = line.encode(); print(flush=True)`;
  const writer = spawn('python3', ['-c', program], { cwd: source });
  t.teardown(() => void writer.kill());
  const write = (text: string) => {
    writer.stdin.write(`${text}\n`);
    return once(writer.stdout, 'data');
  };
  await write('a');
  await pass('Live');
  await write('b');
  await last();
  assertEqual('equal');
});

await t.test('a broken copy is resumed, and an aborted one writes no more', async (t) => {
  const { source, target, pass, last, assertEqual } = copier(t);
  sh(source, 'head -c 24M /dev/urandom > large');
  await t.rejects(pass('Bulk', { abortAfter: 4 << 20 }), /aborted/);
  t.equal(
    sh('/', `ls -l /proc/[0-9]*/cwd 2>/dev/null | grep -c ${target} || true`),
    '0\n',
    'no process is in the copy',
  );
  t.type(await pass('Bulk', { cutAfter: 8 << 20 }).catch((error) => error), Interrupted);
  t.ok((await pass('Bulk')).bytes < 17 << 20, 'what has arrived is not sent again');
  await last();
  assertEqual('equal');
});

await t.test('a target that cannot hold the files fails the copy', async (t) => {
  const plain = copier(t, 'ramfs');
  sh(plain.source, 'echo > file; setfattr -n user.a -v b file');
  await t.rejects(plain.pass('Live'), /user\.a.*not supported/);
  sh(plain.source, 'setfattr -x user.a file; setfacl -m u:9:r file');
  await t.rejects(plain.pass('Live'), /acl.*not supported/i);
  const small = copier(t, 'tmpfs -o size=1m');
  sh(small.source, 'head -c 4M /dev/urandom > file');
  t.match(await small.pass('Bulk').catch((error) => [error instanceof Interrupted, error.message]), [
    false,
    /No space left/,
  ]);
});

await t.test('links lead neither end out of its directory', async (t) => {
  const { root, source, target, pass, last, assertEqual } = copier(t);
  sh(root, 'mkdir outside; mkdir source/directory; echo inside > source/directory/file; echo inside > source/file');
  await pass('Live');
  sh(target, `rm -r directory file; ln -s ${root}/outside directory; ln -s ${root}/outside/file file`);
  await last();
  assertEqual('equal');
  t.same(readdirSync(join(root, 'outside')), []);
  sh(root, `echo secret > outside/secret; rm -r source/directory; ln -s ${root}/outside source/directory`);
  await last();
  t.same(readdirSync(join(root, 'outside')), ['secret']);
  t.ok(existsSync(join(source, 'directory/secret')));
  assertEqual('the link is copied as a link');
  for (const options of [
    '--server -logDtpre.iLs',
    '--server --sender -lLre.iLs',
    '--server --sender --remove-source-files',
  ])
    t.throws(() => serverOptionsOf(`source rsync ${options} . ./`), /not allowed/);
});

await t.test("the sender's rsync sees none of its host's files", async (t) => {
  const { root, source, target, pass } = copier(t);
  sh(root, 'echo hidden > names; touch source/hidden source/shown; cp names source/names');
  // Has the sending side leave out the names that a file lists.
  const copyWithout = async (file: string) => {
    sh(source, `echo '.- ${file}' > rules`);
    commonOptions.push('--filter=:s rules');
    await pass('Bulk').finally(() => commonOptions.pop());
    return readdirSync(target).sort();
  };
  t.strictSame(await copyWithout('names'), ['names', 'rules', 'shown']);
  await t.rejects(copyWithout(join(root, 'names')), { message: /failed to open/ });
});

await t.test('the holes of a sparse file are counted, and not sent', async (t) => {
  for (const kind of ['Bulk', 'Live'] as const) {
    const { source, target, pass } = copier(t);
    sh(source, 'head -c 1M /dev/urandom > disk; truncate -s 129M disk');
    t.equal(Math.round((await holeBytesIn(source, new AbortController().signal)) / 2 ** 20), 128);
    t.ok((await pass(kind, { compresses: true })).bytes < 4 << 20);
    t.equal(sh(target, 'cksum disk'), sh(source, 'cksum disk'));
  }
});
