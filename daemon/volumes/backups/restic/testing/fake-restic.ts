import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { temporaryDirectory } from '../../../../lib/testing/temporary-directory.ts';

const { PATH } = process.env;

/** Puts a script first on the PATH. `$command` is restic's command, and `calls` lists them. */
export function installRestic(t: Test, script: string, version = '0.19.1') {
  const directory = temporaryDirectory(t);
  const start = `#!/bin/sh\n[ $1 != version ] || exec echo restic ${version}\ncd ${directory}
    for command; do case $command in -*|/*) ;; *) break;; esac; done; echo $command >> calls\n`;
  writeFileSync(join(directory, 'restic'), start + script, { mode: 0o755 });
  process.env['PATH'] = `${directory}:${PATH}`;
  return { directory, calls: () => readFileSync(join(directory, 'calls'), 'utf8').trim().split('\n') };
}
