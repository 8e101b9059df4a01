import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { SnapshotFileError } from '../../daemon/store/snapshot/snapshot-file.ts';
import { addSnapshot, save } from './snapshot.ts';

const cutShort = (error?: Error) =>
  ({
    async *saveSnapshot() {
      yield { chunk: Buffer.from('half'), size: 8n };
      if (error) throw error;
    },
  }) as never;

t.test('a save that fails leaves no file, and overwrites none', async (t) => {
  const directory = t.testdir({ old: 'kept' });
  await t.rejects(save(cutShort(new Error('connection lost')), join(directory, 'new'), false), /connection lost/);
  await t.rejects(save(cutShort(), join(directory, 'new'), false), SnapshotFileError);
  await t.rejects(save(cutShort(), join(directory, 'old'), false), /is there already/);
  t.same(readdirSync(directory), ['old']);
  t.equal(readFileSync(join(directory, 'old'), 'utf8'), 'kept');
});

t.test('a restore that is refused moves nothing, even with --replace', async (t) => {
  const directory = t.testdir({ damaged: 'half', data: { pki: {} } });
  const own = [`--data-dir=${directory}/data`, '--node-name=a', '--node-ip=192.0.2.1', '--replace'];
  for (const [flags, error] of [
    [[], SnapshotFileError],
    [['--member=a'], /as in --member/],
    [['--member=b=192.0.2.2'], /this server is not among them/],
    [['--member=a=192.0.2.1', '--member=b=192.0.2.2'], /--cluster-token/],
  ] as const) {
    const program = new Command();
    addSnapshot(program);
    const args = ['snapshot', 'restore', join(directory, 'damaged'), ...own, ...flags];
    await t.rejects(program.parseAsync(args, { from: 'user' }), error);
  }
  t.same(readdirSync(join(directory, 'data')), ['pki']);
});
