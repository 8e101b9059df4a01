import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import t from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { Random } from '../../rigs/simulation/random.ts';

const writer = join(import.meta.dirname, 'store-crash-writer.ts');

/** Lets the writer write until so much was acknowledged, and kills it in the middle of the rest. */
async function writeUntilKilled(
  dataDir: string,
  round: number,
  acknowledgements: number,
): Promise<Map<string, number>> {
  const child = spawn(process.execPath, [...process.execArgv, writer, dataDir, String(round)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = '';
  let lines = 0;
  child.stdout.on('data', (chunk: Buffer) => {
    said += chunk;
    lines += chunk.toString().split('\n').length - 1;
    if (lines >= acknowledgements) child.kill('SIGKILL');
  });
  const [, signal] = await once(child, 'close');
  if (signal !== 'SIGKILL') throw new Error('the writer ended by itself');
  const whole = said.slice(0, said.lastIndexOf('\n') + 1).trim();
  const rows = whole.split('\n').map((line) => line.split(' '));
  return new Map(rows.map(([name, revision]) => [name!, Number(revision)]));
}

t.test('what was acknowledged before a kill -9 is there after it, at its revision', async (t) => {
  const dataDir = temporaryDirectory(t);
  const acknowledged = new Map<string, number>();
  const random = new Random(seed);
  for (let round = 0; round < 5; round++) {
    const written = await writeUntilKilled(dataDir, round, random.between(1, 4000));
    for (const [name, revision] of written) acknowledged.set(name, revision);
    const { store, stop } = await startEmbeddedStore({
      dataDir,
      nodeName: 'one',
      autoCompaction: 0,
      logger: createLogger('test', 'error'),
    });
    const { kvs, revision } = await store.range({ key: Buffer.of(0), rangeEnd: Buffer.of(0) });
    const found = new Map(kvs.map((kv) => [kv.key.toString(), kv]));
    let lost = 0;
    for (const [name, at] of acknowledged) {
      const kv = found.get(name);
      if (kv?.modRevision !== at || kv.value.toString() !== name.repeat(50)) lost++;
    }
    t.equal(lost, 0, `round ${round}: ${written.size} acknowledged, ${kvs.length} there`);
    t.equal(revision, kvs.length + 1, 'one revision for each key, none skipped and none twice');
    t.equal((await store.leases()).length, round + 1);
    await stop();
  }
});
