import { existsSync, rmSync } from 'node:fs';
import { chown, mkdir, mkdtemp, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { missingApiAdvice } from '../apimachinery/balsa/traefik.ts';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import { isInstalled, programDirectories } from '../lib/program-path.ts';
import { ProgramError, runProgram } from '../lib/run-program.ts';
import { unprivilegedUser } from '../lib/supervisor/unprivileged-user.ts';
import { proxyVariables } from '../transport/http/proxy-environment.ts';
import { maxRecordBytes } from './release-history.ts';

/** Contents by their path in helm's directory. */
export type HelmFiles = Readonly<Record<string, string | Buffer>>;

export interface HelmHost {
  /** A name on the PATH, or an absolute path. */
  readonly program: string;
  /** Holds a directory for each run. */
  readonly directory: string;
  /** This server's API. */
  readonly api: () => { readonly server: string; readonly ca: string };
}

export interface ChartEdit {
  /** A path in the chart, which need not have it. */
  readonly file: string;
  change(text: string): string;
}

export interface Helm {
  /** Returns helm's standard output. */
  run(args: readonly string[], timeoutMs: number): Promise<string>;
  /** The path of the one file in `chart/`, or of an edited copy. */
  archive(edit?: ChartEdit): Promise<string>;
}

export interface HelmRun {
  readonly driver: string;
  readonly files: HelmFiles;
  /** The release's. */
  readonly namespace: string;
  readonly token: string;
  readonly signal: AbortSignal;
}

/** Lets `use` run helm with the run's files and token. */
export type WithHelm = (run: HelmRun, use: (helm: Helm) => Promise<void>) => Promise<void>;

/** helm ran, and failed. */
export class HelmError extends Error {
  /** Server-side apply has refused an unknown field or a repeated key, which Helm 3 lets pass. */
  needsClientSide = false;
}

/** Not `nobody`, whose other processes could read helm's token. Debian and systemd give this id to no user. */
const unassignedId = 65_529;
/** helm starts in its directory, but may not pass through those above it. */
const home = '/proc/self/cwd';
/** A template can allocate without end, and helm would inherit balsad's protection from the OOM killer. */
const withLimits = `ulimit -c 0; ulimit -d ${2 * 2 ** 20}; echo 1000 >/proc/self/oom_score_adj; exec "$@"`;
const directories = ['chart', 'unpacked'];
const maxMessageLength = 1500;
/** helm's text: it has no exit code for this. */
const refusedBySchema = /failed to create typed patch object/;

/** helm's errors that have a known remedy. */
const remedies: readonly (readonly [RegExp, string])[] = [
  ...[...missingApiAdvice].map(
    ([version, advice]) => [new RegExp(`no matches for kind "\\w+" in version "${version}"`), advice] as const,
  ),
  [/Apply failed with \d+ conflict/, 'spec.forceConflicts overwrites what others have changed'],
  [/invalid ownership metadata/, 'spec.takeOwnership adopts the object'],
  [/create: namespaces "[^"]+" not found/, 'spec.createNamespace creates it'],
  [refusedBySchema, 'spec.serverSide "false" lets it pass, and the retry uses that unless the field is set'],
  [
    /Required CRDs are missing/,
    'see the HelmChart of its CRDs; Traefik needs Gateway API 1.4 or newer, if that is installed',
  ],
];

function environment(host: HelmHost, driver: string): NodeJS.ProcessEnv {
  const proxy = proxyVariables(process.env);
  return {
    ...proxy,
    NO_PROXY: `${new URL(host.api().server).host},${proxy['NO_PROXY'] ?? ''}`,
    PATH: programDirectories().join(':'),
    SSL_CERT_FILE: process.env['SSL_CERT_FILE'],
    SSL_CERT_DIR: process.env['SSL_CERT_DIR'],
    HOME: home,
    TMPDIR: home,
    KUBECONFIG: `${home}/kubeconfig`,
    HELM_DRIVER: driver,
    HELM_REGISTRY_CONFIG: `${home}/registry.json`,
    HELM_REPOSITORY_CONFIG: `${home}/repositories.yaml`,
  };
}

/** Returns helm's text as one short line, without the credentials of URLs. */
export const statusLine = (text: string): string =>
  text
    .slice(0, maxMessageLength)
    .replace(/\s+/g, ' ')
    .trim()
    .replace(/(:\/\/)[^/@ ]*@/g, '$1');

/** Leaves out the command line, which has the values of `spec.set`. */
function describeFailure(
  command: string | undefined,
  { code, exitCode, reason, stdout, stderr }: ProgramError,
): string {
  if (code === 'ETIMEDOUT') return `${reason}; spec.timeout sets the limit`;
  if (exitCode === 126 || exitCode === 127) return `${stderr.trim()}; install helm where every user can run it`;
  // Only its standard output says why a repository is out of reach.
  const output = command === 'repo' ? `${stdout.split('\n').slice(1).join(' ')} ${stderr}` : stderr;
  const error = output.slice(Math.max(0, output.search(/^Error: /m)));
  const cause = statusLine(error.replace(/^Error: /, '')) || reason;
  const [, remedy] = remedies.find(([pattern]) => pattern.test(error)) ?? [];
  return remedy === undefined ? cause : `${cause}; ${remedy}`;
}

/** Runs this host's helm without privileges, each time in a directory of its own that is removed afterwards. */
export function helmOnHost(host: HelmHost): WithHelm {
  // A killed balsad leaves its runs' files behind.
  rmSync(host.directory, { recursive: true, force: true, maxRetries: 3 });
  return (run, use) => withHelm(host, run, use);
}

async function withHelm(host: HelmHost, run: HelmRun, use: (helm: Helm) => Promise<void>): Promise<void> {
  const { driver, namespace, token, signal } = run;
  const files = { ...run.files, kubeconfig: writeKubeconfig('balsa', 'helm', { ...host.api(), token, namespace }) };
  if (!isInstalled(host.program))
    throw new Error(
      "helm is not installed on the leading server: put it into /usr/local/bin on every server, or use Balsa's archive",
    );
  const user = process.getuid?.() === 0 ? unprivilegedUser('balsa-helm', undefined, unassignedId) : undefined;
  await mkdir(host.directory, { recursive: true, mode: 0o700 });
  const cwd = await mkdtemp(join(host.directory, 'run-'));
  try {
    for (const name of directories) await mkdir(join(cwd, name));
    for (const [name, content] of Object.entries(files)) await writeFile(join(cwd, name), content, { mode: 0o600 });
    if (user)
      for (const name of [...Object.keys(files), ...directories, '.']) await chown(join(cwd, name), user.uid, user.gid);
    const options = { cwd, ...user, env: environment(host, driver), signal, isTethered: true };
    await use({
      async archive(edit) {
        const archive = `${home}/chart/${(await readdir(join(cwd, 'chart')))[0]}`;
        if (edit === undefined) return archive;
        const unpack = ['-xzf', archive, '-C', 'unpacked', '--strip-components=1'];
        await runProgram('tar', unpack, { ...options, timeoutMs: 60_000 });
        const path = join(await realpath(cwd), 'unpacked', edit.file);
        // A link in the archive must not lead balsad's write elsewhere.
        if (!existsSync(path) || (await realpath(path)) !== path) return archive;
        await writeFile(path, edit.change(await readFile(path, 'utf8')));
        return `${home}/unpacked`;
      },
      async run(args, timeoutMs) {
        try {
          const words = ['-c', withLimits, 'sh', host.program, ...args];
          return (await runProgram('/bin/sh', words, { ...options, timeoutMs, maxOutputBytes: maxRecordBytes })).stdout;
        } catch (error) {
          if (!(error instanceof ProgramError)) throw error;
          const failure = new HelmError(`helm ${args[0]}: ${describeFailure(args[0], error)}`);
          failure.needsClientSide = refusedBySchema.test(error.stderr);
          throw failure;
        }
      },
    });
  } finally {
    await rm(cwd, { recursive: true, force: true, maxRetries: 3 });
  }
}
