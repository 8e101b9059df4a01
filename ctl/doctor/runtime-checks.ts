// The checks of a container runtime that balsad does not run itself: another containerd, CRI-O or Docker.
import {
  dockerSocketOf,
  type RuntimeOptions,
  socketOf,
  usesOwnContainerd,
} from '../../daemon/config/runtime-options.ts';
import { remedies } from '../../daemon/kubelet/node/host-checks.ts';
import { connectRuntime } from '../../daemon/kubelet/runtime/cri.ts';
import { callDocker, dockerProblem } from '../../daemon/kubelet/runtime/docker/docker-api.ts';
import { checkRuntime, runtimeProblem } from '../../daemon/kubelet/runtime/runtime-check.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { isInstalled } from '../../daemon/lib/program-path.ts';
import type { Finding, Verdict } from './finding.ts';

const finding = (check: string, verdict: Verdict, found: string, advice = ''): Finding => ({
  check,
  verdict,
  found,
  advice,
});

const program = (name: string, verdict: Verdict, use: string, advice: string): Finding =>
  isInstalled(name)
    ? finding(name, 'ok', 'installed')
    : finding(name, verdict, `not found; it is needed for ${use}`, advice);

const logAdvice =
  'put "log-driver": "json-file", "log-opts": {"max-size": "10m", "max-file": "5"} into /etc/docker/daemon.json, restart Docker, and recreate the pods';

/** Docker tells its default limit only by the containers that it has made. */
async function dockerLogs(socket: string, driver: string): Promise<Finding> {
  const check = 'Docker logs';
  if (driver !== 'json-file')
    return finding(check, 'warning', `kubectl logs cannot read the driver ${driver}`, logAdvice);
  const filters = encodeURIComponent(JSON.stringify({ label: ['io.kubernetes.docker.type=container'] }));
  const [newest]: { Id: string }[] = JSON.parse(
    await callDocker(socket, 'GET', `/containers/json?limit=1&filters=${filters}`),
  );
  if (newest === undefined) return finding(check, 'ok', driver);
  const { HostConfig } = JSON.parse(await callDocker(socket, 'GET', `/containers/${newest.Id}/json`));
  const maxSize: string | undefined = HostConfig.LogConfig.Config?.['max-size'];
  return maxSize === undefined
    ? finding(check, 'warning', "pods' logs grow without a limit", logAdvice)
    : finding(check, 'ok', `${driver}, rotated at ${maxSize}`);
}

async function examineDocker(socket: string): Promise<Finding[]> {
  const problem = await dockerProblem(socket);
  if (problem !== undefined) return [finding('Docker', 'failure', problem.found, problem.advice)];
  try {
    const info: Record<string, string> = JSON.parse(await callDocker(socket, 'GET', '/info'));
    const found = `${info['ServerVersion']} at ${socket}, with the cgroup driver ${info['CgroupDriver']}`;
    return [
      finding('Docker', 'ok', found),
      await dockerLogs(socket, info['LoggingDriver'] ?? ''),
      program('socat', 'warning', 'kubectl port-forward', 'install socat with your package manager'),
    ];
  } catch (error) {
    return [finding('Docker', 'failure', `${socket}: ${errorMessage(error)}`, 'see journalctl -u docker')];
  }
}

async function examineEndpoint(options: RuntimeOptions, cniConfDir: string): Promise<Finding[]> {
  const check = 'container runtime';
  const socket = socketOf(options.containerRuntimeEndpoint);
  using runtime = connectRuntime(options.containerRuntimeEndpoint);
  try {
    await checkRuntime(runtime);
    const { runtimeName, runtimeVersion } = await runtime.version();
    const found = `${runtimeName} ${runtimeVersion} at ${socket}`;
    const unmet = (await runtime.status()).find(({ type, status }) => !status && /^(Runtime|Network)Ready$/.test(type));
    let state = finding(check, 'ok', found);
    if (unmet?.type === 'NetworkReady') {
      const advice = `once balsad has started, the runtime must read its CNI configuration from ${cniConfDir}`;
      state = finding(check, 'warning', `${found} has no pod network: ${unmet.message}`, advice);
    } else if (unmet !== undefined)
      state = finding(check, 'failure', `${found}: ${unmet.message}`, "see the runtime's log");
    if (runtimeName === 'docker') return [state, ...(await examineDocker(dockerSocketOf(options)))];
    if (runtimeName === 'cri-o')
      return [state, program('skopeo', 'warning', 'importing images', 'install skopeo with your package manager')];
    if (runtimeName === 'containerd')
      return [state, program('ctr', 'failure', 'importing images', "put containerd's ctr on the PATH")];
    return [state];
  } catch (error) {
    const { found, advice } = runtimeProblem(socket, error);
    return [finding(check, 'failure', found, process.getuid?.() === 0 ? advice : 'run this as root to check it')];
  }
}

/** `cniConfDir`: where balsad writes the configuration of the pod network. */
export async function examineRuntime(options: RuntimeOptions, cniConfDir: string): Promise<Finding[]> {
  if (usesOwnContainerd(options)) return [];
  if (!options.docker) return examineEndpoint(options, cniConfDir);
  return [
    program('cri-dockerd', 'failure', '--docker', remedies.criDockerd),
    ...(await examineDocker(dockerSocketOf(options))),
  ];
}
