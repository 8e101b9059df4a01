// The files with which the benchmarks of backups and moves fill a volume.
import { randomBytes } from 'node:crypto';
import { closeSync, mkdirSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { figure } from './markdown.ts';

function writeRandom(path: string, mebibytes: number): void {
  const file = openSync(path, 'w');
  for (let written = 0; written < mebibytes; written++) writeSync(file, randomBytes(1 << 20));
  closeSync(file);
}

/** At 100 percent, 5 GiB and 200,000 files. */
export function volumeLoads(percent: number) {
  const segmentMiB = Math.ceil(10.24 * percent);
  const logFiles = Math.ceil(0.64 * percent);
  const smallFiles = 2000 * percent;
  const largeMiB = 4 * segmentMiB + 16 * logFiles;
  const large = {
    title: `${figure(largeMiB / 1024)} GiB`,
    // As PostgreSQL has them: a table's segments, and its log.
    fill(directory: string): void {
      for (let index = 0; index < 4; index++) writeRandom(join(directory, `table.${index}`), segmentMiB);
      for (let index = 0; index < logFiles; index++) writeRandom(join(directory, `log.${index}`), 16);
    },
  };
  const small = {
    title: `${figure(smallFiles)} files`,
    fill(directory: string): void {
      for (let index = 0; index < smallFiles; index++) {
        const folder = join(directory, String(Math.floor(index / 100)));
        if (index % 100 === 0) mkdirSync(folder);
        writeFileSync(join(folder, String(index % 100)), randomBytes(512 + ((index * 7919) % 7680)));
      }
    },
  };
  return { large, small, segmentMiB, largeMiB };
}
