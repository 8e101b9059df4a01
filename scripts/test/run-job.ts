import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { projectRoot } from '../lib/project-files.ts';
import type { Cost } from './costs.ts';
import { removeFixtures } from './fixtures.ts';
import type { Job } from './jobs.ts';
import type { Launch } from './launch.ts';
import { canIsolate, Sandbox } from './sandbox.ts';
import { withSourcePositions } from './source-positions.ts';
import { type Outcome, runTestProcess } from './test-process.ts';

export interface Result extends Outcome, Cost {
  readonly name: string;
  readonly failedFiles: readonly string[];
}

const testTimeoutMs = Number(process.env['TAP_TIMEOUT'] ?? 300) * 1000;
const rigTimeoutMs = 8 * 3_600_000;

/** The last lines of the nodes that wrote last. */
function endsOfNodeLogs(logs: string): string[] {
  const writtenAt = (name: string): number => statSync(join(logs, name)).mtimeMs;
  const names = readdirSync(logs).filter((name) => name.endsWith('balsad.log'));
  const latest = names.sort((a, b) => writtenAt(a) - writtenAt(b)).slice(-4);

  return latest.flatMap((name) => {
    const lines = readFileSync(join(logs, name), 'utf8').trimEnd().split('\n').slice(-12);
    return [`the end of ${name}:`, ...lines.map((line) => `  ${line.slice(0, 400)}`)];
  });
}

/** The files of a batch that it began, and did not pass. */
function failedFilesOf({ files }: Job, tap: string): readonly string[] {
  if (files.length === 1) return files;

  const passed = new Set([...tap.matchAll(/^ok \d+ - (\S+)/gm)].map(([, file]) => file));
  return files.filter((file) => tap.includes(`# Subtest: ${file}\n`) && !passed.has(file));
}

/** Runs a job in a sandbox. If it fails, a directory in `evidence` keeps its output and its nodes' logs. */
export async function runJob(job: Job, launch: Launch, evidence: string, signal?: AbortSignal): Promise<Result> {
  const logs = join(evidence, job.name.replace(/[^\w.]+/g, '-').slice(0, 200));
  mkdirSync(logs, { recursive: true });
  const outputFile = join(logs, 'output.log');
  const { command, env } = launch(job);
  const sandbox = new Sandbox();
  const start = performance.now();
  try {
    // Real nodes have elections and probes that time out. The other tests only take longer.
    sandbox.setWeight(job.name.startsWith('test/integration/') ? 8 : 2);
    const isolatedFile = canIsolate && !job.isOnline ? join(projectRoot, job.files[0]!) : undefined;
    const outcome = await runTestProcess({
      command: sandbox.enter(command, job.isOnline),
      env: { ...env, TMPDIR: sandbox.directory, BALSA_TEST_LOGS: logs, BALSA_TEST_ISOLATED: isolatedFile },
      cwd: projectRoot,
      timeoutMs: job.rig === undefined ? testTimeoutMs : rigTimeoutMs,
      printsTap: job.rig === undefined,
      outputFile,
      signal,
    });
    const seconds = (performance.now() - start) / 1000 - sandbox.stalledSeconds;
    const result = { ...outcome, name: job.name, cpuSeconds: sandbox.cpuSeconds, seconds, failedFiles: [] };
    if (outcome.failed === 0) {
      rmSync(logs, { recursive: true });
      return result;
    }

    // One long diff must not push the other failures out of the end of CI's log.
    const assertions = outcome.details.slice(0, 80).map((line) => withSourcePositions(line, projectRoot));
    const details = [...assertions, ...endsOfNodeLogs(logs), `all output and logs: ${relative(projectRoot, logs)}`];
    return { ...result, details, failedFiles: failedFilesOf(job, readFileSync(outputFile, 'utf8')) };
  } finally {
    await sandbox.destroy().catch((error) => console.error(`${job.name} has left its sandbox behind: ${error}`));
    for (const script of [...job.files, ...command.slice(-1)]) await removeFixtures(projectRoot, script);
  }
}
