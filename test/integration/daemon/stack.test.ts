// Proves which programs a test node runs, from its processes: the runner's choice of a stack must reach them all.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { programs } from '../../../scripts/archive/contents.ts';
import { shippedPackages } from '../../../scripts/test/shipped-stack.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const shipped = process.env['BALSA_TEST_STACK'] === 'shipped';
const output = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' });
const buildId = (file: string): string => /Build ID: (\w+)/.exec(output('readelf', '--notes', file))![1]!;

function isShipped(file: string): boolean {
  const paths = [
    ...Object.values(programs).flat(),
    `usr/lib/${output('gcc', '-print-multiarch').trim()}/${basename(file)}`,
  ];
  const packaged = join(shippedPackages(), paths.find((path) => basename(path) === basename(file))!);
  return existsSync(packaged) && buildId(packaged) === buildId(file);
}

await t.test(`a node runs on the ${shipped ? 'shipped' : "host's"} stack`, async (t) => {
  const node = createTestNode(t);
  await node.start();
  await eventually('a pod is created', () => node.kubectl(['run', 'web', '--image=balsa.local/demo:v1']));
  await node.kubectl(['create', 'ingress', 'web', '--rule=web.example/=web:80']);
  await node.kubectl(['wait', '--for=condition=Ready', 'pod/web', '--timeout=100s']);

  const fileOf = (pid: number): string => readlinkSync(`/proc/${pid}/exe`);
  const pidOf = (name: string) =>
    eventually(`${name} runs`, () => node.ownProcesses().find((pid) => basename(fileOf(pid)) === name));
  const shim = await pidOf('containerd-shim-runc-v2');
  const shimPath = /(?:^|\0)PATH=([^\0]*)/.exec(readFileSync(`/proc/${shim}/environ`, 'utf8'))![1]!;
  const files = {
    node: fileOf(node.pid),
    containerd: fileOf(await pidOf('containerd')),
    shim: fileOf(shim),
    runc: shimPath
      .split(':')
      .map((directory) => join(directory, 'runc'))
      .find(existsSync)!,
    haproxy: fileOf(await pidOf('haproxy')),
    rocksdb: /\S+librocksdb\S+/.exec(readFileSync(`/proc/${node.pid}/maps`, 'utf8'))![0],
  };
  for (const [name, file] of Object.entries(files)) t.equal(isShipped(file), shipped, `${name} is ${file}`);
  if (!shipped) return;
  t.match(output(files.node, '--version'), /^v24\./);
  t.match(output(files.haproxy, '-v'), /^HAProxy version 3\./);
  t.match(await node.kubectl(['get', 'nodes', '-o', 'wide']), 'containerd://2.');
});
