import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { version } from '../../../daemon/lib/version.ts';

/** Writes an archive with only what an upgrade looks at, and its sum, below `directory`. `changes` replaces or removes files. */
export function smallArchive(directory: string, changes: Readonly<Record<string, string | undefined>> = {}): string {
  const cwd = mkdtempSync(join(directory, 'archive-'));
  const files = {
    RELEASE: `version=${version}\narchitecture=amd64\n`,
    'libexec/upgrade': readFileSync(new URL('../../../deploy/archive/upgrade', import.meta.url), 'utf8'),
    'share/balsad.service': 'new unit\n',
    'bin/balsad': 'true\n',
    ...changes,
  };
  for (const [name, text] of Object.entries(files)) {
    if (text === undefined) continue;
    mkdirSync(join(cwd, 'balsa', dirname(name)), { recursive: true });
    writeFileSync(join(cwd, 'balsa', name), text);
  }
  execFileSync('sh', ['-ec', 'tar -czf a.tar.gz balsa; sha256sum a.tar.gz >a.tar.gz.sha256'], { cwd });
  return join(cwd, 'a.tar.gz');
}
