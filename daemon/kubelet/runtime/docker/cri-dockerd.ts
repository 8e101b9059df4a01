import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { within } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { isInstalled } from '../../../lib/program-path.ts';
import { RestartTimer } from '../../../lib/supervisor/restart-timer.ts';
import { Supervisor } from '../../../lib/supervisor/supervisor.ts';
import { pauseImage } from '../../images/local-images.ts';
import { remedies } from '../../node/host-checks.ts';
import { dockerProblem } from './docker-api.ts';

export interface CriDockerdOptions {
  readonly dataDir: string;
  readonly runDir: string;
  readonly dockerSocket: string;
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  readonly logger: Logger;
}

export interface CriDockerd {
  readonly endpoint: string;
  /** Why it ended at its last start, although Docker was there. */
  readonly problem: string | undefined;
  /** The containers are Docker's, and run on. */
  stop(): Promise<void>;
}

const backoff = { initialMs: 500, maxMs: 5000, stableMs: 10_000 };
/** How long the start waits, before it leaves cri-dockerd to come up in the background. */
const startWaitMs = 10_000;

const socketIn = (runDir: string): string => join(runDir, 'cri-dockerd.sock');
export const criDockerdEndpoint = (runDir: string): string => `unix://${socketIn(runDir)}`;

const argumentsOf = ({ runDir, dockerSocket, cniConfDir, cniBinDir }: CriDockerdOptions): string[] => [
  `--container-runtime-endpoint=${criDockerdEndpoint(runDir)}`,
  `--docker-endpoint=unix://${dockerSocket}`,
  `--pod-infra-container-image=${pauseImage}`,
  '--network-plugin=cni',
  `--cni-conf-dir=${cniConfDir}`,
  `--cni-bin-dir=${cniBinDir}`,
  // With this flag, cri-dockerd reports a pod's addresses of either IP family.
  '--ipv6-dual-stack',
  // The server for exec and port-forward has no TLS, and by default listens on all addresses.
  '--streaming-bind-addr=127.0.0.1:0',
];

/** The reason for an exit follows other lines of the log, each with its time, which would change the Node's status at every try. */
function lastWords(message: string): string {
  const reason = / level=(?:fatal|error) msg="(.*)"$/.exec(message)?.[1];
  return reason === undefined ? message : `cri-dockerd did not start: ${reason}`;
}

/** Keeps cri-dockerd running whenever Docker is there. Rejects only if the program is not installed. */
export async function startCriDockerd(options: CriDockerdOptions): Promise<CriDockerd> {
  const { dataDir, runDir, dockerSocket, logger } = options;
  if (!isInstalled('cri-dockerd')) throw new Error(`--docker needs cri-dockerd: ${remedies.criDockerd}`);
  const [directory, socket] = [join(dataDir, 'cri-dockerd'), socketIn(runDir)];
  const rootArgument = `--cri-dockerd-root-directory=${directory}`;
  const launch = { program: 'cri-dockerd', args: [...argumentsOf(options), rootArgument], variables: /^XTABLES_/ };
  const retries = new RestartTimer(backoff);
  let problem: string | undefined;
  let isStopped = false;
  const start = async (): Promise<void> => {
    // Without Docker cri-dockerd would exit at once.
    const hasDocker = (await dockerProblem(dockerSocket)) === undefined;
    if (isStopped) return;
    try {
      if (hasDocker) {
        rmSync(socket, { force: true });
        await supervisor.start(launch, async () => existsSync(socket));
        logger.info({ pid: supervisor.pid, socket }, 'cri-dockerd is ready');
      }
      problem = undefined;
    } catch (err) {
      if (isStopped) return;
      problem = lastWords(errorMessage(err));
      logger.error({ err }, 'cannot start cri-dockerd');
    }
    if (supervisor.pid === undefined) retries.schedule(() => void start());
  };
  const supervisor = new Supervisor({
    name: 'cri-dockerd',
    matches: (words) => words.at(-1) === rootArgument,
    gracefulStop: { signal: 'SIGTERM', timeoutMs: 5000 },
    logFile: join(directory, 'cri-dockerd.log'),
    maxLogBytes: 10 << 20,
    startTimeoutMs: 180_000,
    backoff,
    restart: start,
    logger,
  });
  for (const path of [directory, runDir]) mkdirSync(path, { recursive: true });
  // A cri-dockerd that a killed balsad has left may have other settings.
  await supervisor.stop();
  await within(startWaitMs, start());
  return {
    endpoint: criDockerdEndpoint(runDir),
    get problem() {
      return problem;
    },
    async stop() {
      isStopped = true;
      retries.cancel();
      await supervisor.stop();
    },
  };
}
