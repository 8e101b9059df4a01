// The three programs that controller-runtime's envtest looks for. sdk/test-cluster/envtest/ has what they run.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { replaceFile } from '../../daemon/lib/replace-file.ts';
import { shellQuote } from '../../daemon/lib/shell-quote.ts';
import { programArguments } from '../../sdk/test-cluster/launch.ts';

const marker = '# Written by balsactl dev envtest.';
const header = `#!/bin/sh\n${marker}\n`;

/** envtest runs `--help` before each start, so the shell answers that. The variables are `lazyCas` of launch.ts, unless set. */
const nodeScript = (name: string, args: readonly string[]): string => `${header}case $1 in -h | --help)
  echo "Balsa in place of ${name}, for envtest only: see docs/guide/test-clusters.md"
  exit
esac
unset NODE_EXTRA_CA_CERTS NODE_V8_COVERAGE
export NODE_OPTIONS=--use-openssl-ca SSL_CERT_FILE="\${SSL_CERT_FILE:-/dev/null}" SSL_CERT_DIR="\${SSL_CERT_DIR:-/etc/ssl/certs}"
export ENVTEST_PID=$PPID
exec ${[process.execPath, ...args].map(shellQuote).join(' ')} "$@"
`;

/** Suites put the assets on their PATH, so this passes over copies of itself. */
const kubectlScript = `${header}set -f
IFS=:
for directory in $PATH; do
  program=$directory/kubectl
  [ -f "$program" ] && [ -x "$program" ] || continue
  case $(command -p head -c ${header.length} "$program" | LC_ALL=C command -p tr -d '\\000') in *'${marker}'*) continue ;; esac
  exec "$program" "$@"
done
echo 'balsa: this test needs kubectl: put it on the PATH, or name it in TEST_ASSET_KUBECTL' >&2
exit 127
`;

/** Each installation has its own, so that two projects can use two versions at once. */
function defaultDirectory(scripts: object): string {
  const hash = createHash('sha256').update(JSON.stringify(scripts)).digest('hex').slice(0, 12);
  return join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'balsa', `envtest-${hash}`);
}

/** Returns the absolute path of their directory. Safe to repeat while tests run. */
export function writeEnvtestAssets(chosen: string | undefined): string {
  const scripts = {
    etcd: nodeScript('etcd', programArguments('envtest-etcd')),
    'kube-apiserver': nodeScript('kube-apiserver', [...programArguments('test-cluster'), 'kube-apiserver']),
    kubectl: kubectlScript,
  };
  try {
    const directory = resolve(chosen || defaultDirectory(scripts));
    const files = Object.entries(scripts).map(([name, text]) => ({ path: join(directory, name), text }));
    const foreign = files.find(({ path }) => existsSync(path) && !readFileSync(path, 'latin1').startsWith(header));
    if (foreign !== undefined) throw new Error(`${foreign.path} is another program`);
    mkdirSync(directory, { recursive: true });
    for (const { path, text } of files) replaceFile(path, text, 0o755, { draft: `${path}.${process.pid}` });
    return directory;
  } catch (error) {
    throw new Error(`cannot write the programs for envtest: ${errorMessage(error)}; choose a directory with --dir`);
  }
}
