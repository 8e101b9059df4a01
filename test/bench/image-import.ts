// `balsactl image import` beside `ctr images import`: the same archive into the same containerd, on a node that is also the server.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ctrImages } from '../../daemon/kubelet/images/import-archive.ts';
import { containerdStateDir } from '../../daemon/kubelet/runtime/containerd/containerd.ts';
import { dockerArchive, tarOf } from '../../daemon/kubelet/testing/image-archives.ts';
import { createTestNode } from '../harness/test-node.ts';
import { withCleanUp } from './common/clean-up.ts';
import { printComparison, printNote } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';
import { processesOf, totalCpuSeconds } from './common/usage.ts';

const options = new Options(['mebibytes']);
const mebibytes = options.count('mebibytes', sized(600, 8));
const rounds = sized(3, 1);
const name = 'bench.test/large:1';

function medians(runs: readonly Map<string, number>[]): Map<string, number> {
  const medianOf = (title: string) => runs.map((run) => run.get(title)!).sort((a, b) => a - b)[runs.length >> 1];
  return new Map([...runs[0].keys()].map((title) => [title, medianOf(title)]));
}

await withCleanUp(async (scope) => {
  const node = createTestNode(scope);
  const archive = join(node.directory, 'large.tar');
  const files = Object.fromEntries(Array.from({ length: mebibytes }, (_, index) => [index, randomBytes(1 << 20)]));
  writeFileSync(archive, await tarOf(await dockerArchive({ name, files })), { flush: true });
  await node.start();
  const socket = join(containerdStateDir(node.dataDir, node.runDir), 'containerd.sock');
  const ctr = (...args: string[]) => node.namespace.exec(['ctr', ...ctrImages(socket), ...args]);
  const images = async () => (await ctr('list', '--quiet')).trim().split('\n');
  const shipped = await images();
  const { agent, runtime } = processesOf(node);
  const command = [process.pid];
  const groups = {
    'CPU s in all': [...command, ...agent, ...runtime],
    'CPU s of the command': command,
    'CPU s of balsad and its children': agent,
    'CPU s of containerd': runtime,
  };
  const read = (): [string, number][] => [
    ['s', performance.now() / 1000],
    ...Object.entries(groups).map(([title, pids]): [string, number] => [title, totalCpuSeconds(pids)]),
  ];
  const measure = async (work: () => Promise<unknown>): Promise<Map<string, number>> => {
    const before = new Map(read());
    const output = await work();
    const used = new Map(read().map(([title, value]) => [title, value - before.get(title)!]));
    const added = (await images()).filter((image) => !shipped.includes(image));
    if (!added.includes(name)) throw new Error(`the import failed: ${JSON.stringify(output)}`);
    await ctr('remove', '--sync', ...added);
    return used;
  };
  const [ours, theirs, local]: Map<string, number>[][] = [[], [], []];
  // Balsa's own way, without containerd's transfer service.
  const hasLocal = (await ctr('import', '--help')).includes('--local');
  for (let round = 0; round < rounds; round++) {
    ours.push(await measure(() => node.balsactl('image', 'import', archive)));
    theirs.push(await measure(() => ctr('import', archive)));
    if (hasLocal) local.push(await measure(() => ctr('import', '--local', archive)));
  }
  printNote(`containerd ${versionOf('containerd')}; medians of ${rounds} imports.`);
  printComparison([`an image of ${mebibytes} MiB`, 'balsactl', 'ctr'], medians(ours), medians(theirs));
  if (hasLocal) printComparison(['the same', 'balsactl', 'ctr --local'], medians(ours), medians(local));
});
