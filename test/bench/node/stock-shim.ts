import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { programDirectories } from '../../../daemon/lib/program-path.ts';
import type { Scope } from '../common/clean-up.ts';

const name = 'containerd-shim-runc-v2';

/** Until `scope` ends, the PATH leads to a shim without the change that `scripts/archive/programs.ts` makes. */
export function useStockShim(scope: Scope): void {
  const path = process.env['PATH'];
  const shim = programDirectories(path)
    .map((directory) => join(directory, name))
    .find(existsSync);
  if (shim === undefined) throw new Error(`${name} is not on the PATH`);
  const bytes = readFileSync(shim);
  if (bytes.includes('GOMAXPROCS=4')) return;
  bytes.write('GOMAXPROCS=4', bytes.indexOf('GOMAXPROCS=1'), 'latin1');
  const directory = mkdtempSync(join(tmpdir(), 'balsa-shim-'));
  scope.teardown(() => {
    process.env['PATH'] = path;
    rmSync(directory, { recursive: true });
  });
  writeFileSync(join(directory, name), bytes, { mode: 0o755 });
  process.env['PATH'] = `${directory}:${path}`;
}
