// One node's part of a support bundle. balsad makes it when asked, and balsactl where balsad does not answer.
import { existsSync, readFileSync } from 'node:fs';
import { arch, freemem, loadavg, release, totalmem, uptime } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { NodeReport, NodeReportRequest } from '../../../proto/generated/balsa/control/v1/support.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { rowsWithTraits, shownValue } from '../../config/cluster-settings.ts';
import { type Config, kebab } from '../../config/options.ts';
import { holderOf } from '../../data-directory/run-dir.ts';
import type { ComponentStatus } from '../../lib/components/component.ts';
import { errorMessage } from '../../lib/errors.ts';
import { recentLines } from '../../lib/recent-log-lines.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';
import { logSize, logTail } from '../../lib/supervisor/log-file.ts';
import { buildVersion, kubernetesVersion } from '../../lib/version.ts';
import { type AdministratorRoute, administratorRoute } from '../../rpc/administrator-route.ts';
import { proxyVariables } from '../../transport/http/proxy-environment.ts';
import { belongsToService } from '../service.ts';
import { credentialSources, podSecrets } from './credentials.ts';
import { logFileProblem, ownLogFile } from './last-run.ts';

export interface ReportedNode {
  readonly config: Config;
  /** balsad's variables. */
  readonly env: NodeJS.ProcessEnv;
  /** Known only to balsad itself. */
  readonly components?: () => readonly ComponentStatus[];
}

const maxLogBytes = 4 << 20;

/** The logs of the programs beside balsad. HAProxy's access log and pods' logs are the users' data. */
const programLogs = ({ dataDir, runDir }: Config): Record<string, string> => ({
  'containerd.log': join(dataDir, 'containerd/containerd.log'),
  'cri-dockerd.log': join(dataDir, 'cri-dockerd/cri-dockerd.log'),
  'haproxy.log': join(runDir, 'ingress/haproxy.log'),
  'dns.log': join(runDir, 'dns/responder.log'),
});

/** Cuts at a line's end: the rest of a cut credential would not be recognized. */
function lastLines(text: Buffer, maxBytes: number): string {
  if (text.length <= maxBytes) return text.toString();
  const end = text.indexOf('\n', text.length - maxBytes - 1);
  return `[earlier lines are left out]\n${end < 0 ? '' : text.toString('utf8', end + 1)}`;
}

function readLog(file: string, maxBytes: number): string {
  const rotated = logTail(`${file}.1`, Math.max(0, maxBytes + 1 - logSize(file)));
  return lastLines(Buffer.concat([rotated, logTail(file, maxBytes + 1)]), maxBytes);
}

/** The journal also has earlier boots, and what ended a process that could not log any more. */
async function readJournal(config: Config, maxBytes: number, signal: AbortSignal): Promise<string | undefined> {
  if (!(await belongsToService(config))) return undefined;
  const args = ['--unit=balsad.service', '--lines=2000', '--output=short-iso', '--all', '--no-pager'];
  return lastLines(Buffer.from((await runProgram('journalctl', args, { signal })).stdout), maxBytes);
}

/** Runs the bundle of balsactl, which lies beside that of balsad. Exit code 1 is a finding, and the output is returned. */
export async function runBalsactl(args: readonly string[], timeoutMs: number, env = process.env): Promise<string> {
  const balsactl = fileURLToPath(new URL('balsactl.js', import.meta.url));
  try {
    const { stdout, stderr } = await runProgram(process.execPath, [balsactl, ...args], {
      env,
      timeoutMs,
      isTethered: true,
    });
    return stdout + stderr;
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    if (error.exitCode === 1 && error.stdout !== '') return error.stdout + error.stderr;
    throw new Error(error.stderr.trim().replace(/^balsactl: /, '') || error.reason);
  }
}

const doctorOptions = [
  'dataDir',
  'runDir',
  'cniBinDir',
  'snapshotter',
  'containerRuntimeEndpoint',
  'k3sConfig',
] as const;

const doctorArguments = (config: Config): string[] => [
  'doctor',
  `--role=${config.role.includes('server') ? 'server' : 'agent'}`,
  ...doctorOptions.flatMap((name) => (config[name] ? `--${kebab(name)}=${config[name]}` : [])),
  ...(config.docker ? ['--docker'] : []),
];

const asLines = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

function describeHost({ config, components }: ReportedNode): string {
  const osRelease = existsSync('/etc/os-release') ? readFileSync('/etc/os-release', 'utf8') : '';
  const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
  const pid = holderOf(config.runDir);
  const running = `running for ${Math.round(process.uptime())} s, with ${mebibytes(process.memoryUsage.rss())}`;
  const seenFromOutside = pid === undefined ? 'stopped' : `process ${pid}, which was not reached`;
  return asLines([
    `Balsa: ${buildVersion}${components ? '' : ' (of balsactl)'}, for Kubernetes ${kubernetesVersion}`,
    `balsad: ${components ? running : seenFromOutside}`,
    `Node.js: ${process.version}`,
    `System: ${/^PRETTY_NAME="?([^"\n]*)/m.exec(osRelease)?.[1] ?? 'unknown'}, kernel ${release()}, ${arch()}`,
    `Memory: ${mebibytes(freemem())} of ${mebibytes(totalmem())} available`,
    `Load: ${loadavg().join(' ')}, up for ${Math.round(uptime())} s`,
    `Clock: ${new Date().toISOString()}`,
  ]);
}

/** The options that were given come first. */
function describeSettings({ config, env }: ReportedNode): string {
  const rows = rowsWithTraits.map((row) => ({
    line: `--${kebab(row.name)}=${shownValue(row, config[row.name])}`,
    source: config.sources?.[row.name],
  }));
  return asLines([
    ...rows.flatMap(({ line, source }) => (source === undefined ? [] : `${line}   # from ${source}`)),
    ...Object.entries(proxyVariables(env)).map(
      ([name, value]) => `${name}=${value.replace(/(\w+:\/\/)?.*@/s, '$1<hidden>@')}`,
    ),
    "\n# Defaults, and the cluster's settings",
    ...rows.flatMap(({ line, source }) => (source === undefined ? line : [])),
  ]);
}

const describeComponent = ({ name, state, restarts, message }: ComponentStatus): string =>
  `${name}: ${state}${restarts > 0 ? `, ${restarts} restarts` : ''}${message && `: ${message}`}`;

/** Returns a file's text, or undefined if the node has no such file. */
type FileReader = () => Promise<string | undefined> | string | undefined;

function fileReaders(node: ReportedNode, request: NodeReportRequest): Record<string, FileReader> {
  const { config, components } = node;
  // The rest of the time is for the reply's way back.
  const timeoutMs = request.timeoutSeconds * 750;
  const share = Math.floor(Math.min(request.maxLogBytes, maxLogBytes) / 10);
  const ownLog = ownLogFile(config.runDir);
  const logs = Object.entries(programLogs(config)).filter(([, file]) => existsSync(file));
  return {
    'host.txt': () => describeHost(node),
    'settings.txt': () => describeSettings(node),
    'components.txt': () => components && asLines(components().map(describeComponent)),
    'doctor.txt': () => runBalsactl(doctorArguments(config), timeoutMs),
    'balsad.log': () => {
      if (logFileProblem() !== undefined) return lastLines(Buffer.from(recentLines.last(Infinity).join('')), 3 * share);
      if (!existsSync(ownLog))
        throw new Error(
          `${ownLog} does not exist: balsad is older, has not run since the boot, or has another --run-dir`,
        );
      return readLog(ownLog, 3 * share);
    },
    'journal.log': () => readJournal(config, 3 * share, AbortSignal.timeout(timeoutMs)),
    ...Object.fromEntries(logs.map(([name, file]) => [name, () => readLog(file, share)])),
  };
}

/** Anything that cannot be read is listed as missing. The caller has checked that an administrator asks. */
export async function reportOf(node: ReportedNode, request: NodeReportRequest): Promise<NodeReport> {
  const { nodeName, dataDir } = node.config;
  if (!['', nodeName].includes(request.node))
    throw apiError('BadRequest', `${nodeName} answers in place of ${request.node}`);
  const report: NodeReport = { node: nodeName, version: buildVersion, files: [], missing: [], credentials: [] };
  const attempt = async (name: string, read: () => Promise<unknown> | unknown): Promise<void> => {
    try {
      await read();
    } catch (error) {
      report.missing.push({ name, text: errorMessage(error) });
    }
  };
  await Promise.all(
    Object.entries(fileReaders(node, request)).map(([name, read]) =>
      attempt(name, async () => {
        const text = await read();
        if (text !== undefined) report.files.push({ name, text });
      }),
    ),
  );
  for (const [source, read] of credentialSources(node.config, node.env))
    await attempt(`credentials to hide (${kebab(source)})`, () => {
      for (const text of read()) report.credentials.push({ name: 'password', text });
    });
  if (request.withPodSecrets)
    await attempt("credentials to hide (its pods' Secrets)", async () => {
      report.credentials = report.credentials.concat(await podSecrets(dataDir));
    });
  return report;
}

/** Serves `POST /support-report` on an agent's kubelet port. */
export const reportRoute = (node: ReportedNode): AdministratorRoute =>
  administratorRoute('support-bundle', async (body) =>
    NodeReport.encode(await reportOf(node, NodeReportRequest.decode(body))).finish(),
  );
