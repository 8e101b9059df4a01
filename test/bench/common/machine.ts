// Prints the hardware and the versions that the tables of a run belong to.
import { execFileSync, spawnSync } from 'node:child_process';
import { availableParallelism, cpus, loadavg, machine, release, tmpdir, totalmem } from 'node:os';
import { version } from '../../../daemon/lib/version.ts';

const commit = spawnSync('git', ['describe', '--always', '--dirty'], { encoding: 'utf8' }).stdout?.trim();
const fileSystem = execFileSync('findmnt', ['-n', '-f', '-o', 'FSTYPE', '-T', tmpdir()], { encoding: 'utf8' }).trim();

console.log(`| machine | |
|---|---|
| CPU | ${cpus()[0]?.model}, ${availableParallelism()} cores, ${machine()} |
| memory | ${Math.round(totalmem() / 2 ** 30)} GiB |
| file system | ${fileSystem} |
| Linux | ${release()} |
| Node.js | ${process.versions.node} |
| Balsa | ${version}${commit ? ` (${commit})` : ''} |
| load average at the start | ${loadavg()[0]?.toFixed(1)} |`);
