// Runs `balsactl status`, so that notifications have its rules and no others.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { maxProblemsPerNamespace, type StatusProblem } from '../../apimachinery/balsa/status-problem.ts';
import type { Config } from '../../config/options.ts';
import { argv } from '../../lib/argv.ts';
import { hostPort, isWildcard } from '../../lib/host-port.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';
import { lostNodeKind, type Observation, type Problem } from '../problem.ts';

const timeoutMs = 60_000;

export interface StatusObservation extends Observation {
  /** Of the servers that have answered. */
  readonly stores: readonly { readonly memberId: bigint; readonly leaderId: bigint }[];
}

interface StatusOutput {
  readonly problems: readonly StatusProblem[];
  readonly apiError: string;
  readonly stores: readonly { readonly memberId: string; readonly leaderId: string }[];
}

const balsactl = (): string =>
  fileURLToPath(new URL(`${import.meta.url.endsWith('.ts') ? '../../../dist' : '.'}/balsactl.js`, import.meta.url));

const problemOf = ({ isWarning, isLostNode, next, cause = '', ...fields }: StatusProblem): Problem => ({
  ...fields,
  kind: isLostNode ? lostNodeKind : 'Problem',
  object: { kind: fields.id.split('/')[0]!, name: fields.id.split('/').at(-1)!, namespace: fields.namespace },
  level: isWarning ? 'will-break' : 'down',
  cause,
  next: { advice: next },
});

export async function observeStatus(config: Config, signal: AbortSignal): Promise<StatusObservation> {
  const server = hostPort(isWildcard(config.bindAddress) ? '127.0.0.1' : config.bindAddress, config.controlPort);
  const kubeconfig = join(config.dataDir, 'admin.kubeconfig');
  const args = argv`${balsactl()} status --output=json --kubeconfig=${kubeconfig} --server=${server}`;
  try {
    const { stdout } = await runProgram(process.execPath, args, { signal, timeoutMs, env: {} }).catch(
      (error: unknown) => {
        // It has found a problem.
        if (error instanceof ProgramError && error.exitCode === 1 && error.stdout !== '') return error;
        throw error;
      },
    );
    const { problems, apiError, stores }: StatusOutput = JSON.parse(stdout);
    const ids = stores.map(({ memberId, leaderId }) => ({ memberId: BigInt(memberId), leaderId: BigInt(leaderId) }));
    const isFull = (namespace: string | undefined): boolean =>
      namespace !== undefined &&
      problems.filter((one) => one.namespace === namespace).length >= maxProblemsPerNamespace;
    return {
      problems: problems.map(problemOf),
      mayHide: ({ namespace }) => Boolean(apiError) || isFull(namespace),
      stores: ids,
    };
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    const summary = `balsactl status fails on ${config.nodeName}, so other problems go unseen`;
    const problem = { id: 'status', summary, cause: error.stderr.trim() || error.reason, next: 'run it there' };
    return { problems: [problemOf(problem)], mayHide: () => true, stores: [] };
  }
}
