import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellQuote } from '../../../daemon/lib/shell-quote.ts';
import { type CommandResult, runCommand } from '../../harness/commands.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { manifests } from './script.ts';

/** Returns the shell of a user on the started node, who has the administrator's kubeconfig in `~/.kube/config`. */
export function shellOn(node: TestNode): (command: string) => Promise<CommandResult> {
  const home = join(node.directory, 'home');
  mkdirSync(join(home, 'bin'), { recursive: true });
  cpSync(node.kubeconfig, join(home, '.kube/config'));
  const launcher = `#!/bin/sh\nexec ${node.programs.balsactl.map((word) => shellQuote(word)).join(' ')} "$@"\n`;
  writeFileSync(join(home, 'bin/balsactl'), launcher, { mode: 0o755 });
  for (const [name, text] of Object.entries(manifests)) writeFileSync(join(home, name), text);
  const env = { ...compileCache, HOME: home, NODE: node.name, PATH: `${home}/bin:${process.env['PATH']}` };
  return (command) => runCommand(...node.namespace.enter(['sh', '-c', `cd; ${command}`]), { env, timeout: 300_000 });
}
