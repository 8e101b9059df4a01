import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addTemplates } from '../../../scripts/archive/application.ts';
import { installedAt } from '../../../scripts/archive/contents.ts';
import { projectRoot } from '../../../scripts/lib/project-files.ts';

/** Lays out balsactl in `stage` as the archive has it, with this process's Node.js. Returns its launcher. */
export function stageBalsactl(stage: string): string {
  addTemplates(stage);
  for (const file of ['bin/balsactl', 'libexec/environment'].map((name) => join(stage, name)))
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll(installedAt, stage));
  for (const name of ['balsactl.js', 'balsactl-quick.cjs', 'balsactl-script.cjs'])
    cpSync(join(projectRoot, 'dist', name), join(stage, 'app', name));
  writeFileSync(join(stage, 'app/package.json'), '{ "type": "module" }\n');
  symlinkSync(process.execPath, join(stage, 'libexec/node'));
  return join(stage, 'bin/balsactl');
}
