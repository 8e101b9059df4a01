// Checks of numbers, durations and names that need only the options.

import { formatDuration } from '../../apimachinery/duration.ts';
import { tryParseQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import { type Amount, amountOf, kubeletSettings, namespacedSysctl } from '../kubelet-settings.ts';
import { httpUrlProblem, notifyUrlProblem } from '../notify-url.ts';
import type { Config } from '../options.ts';
import { firstBad, type OptionCheck, type Severity } from './check.ts';

const hourMs = 3_600_000;
/** A timer of Node's that is longer fires at once. */
const maxTimerMs = 596 * hourMs;
/** A kubelet renews its Lease at least this often. */
const maxHeartbeatMs = 10_000;

/** A stop of balsad that takes longer is given up: something hangs, and the state is safe in the store. */
export const stopTimeoutMs = 30_000;

const durationLimits = [
  ['requestTimeout', 'server', 'refuse-new', 100, maxTimerMs],
  ['shutdownDelayDuration', 'server', 'warn', 0, maxTimerMs],
  ['certificateLifetime', 'server', 'warn', 0, 100 * 8766 * hourMs],
  ['nodeMonitorPeriod', 'server', 'warn', 10, maxTimerMs],
  ['nodeStatusUpdateFrequency', 'agent', 'warn', 1000, hourMs],
  ['etcdS3Timeout', 'server', 'warn', 0, maxTimerMs],
  ['shutdownGracePeriod', 'agent', 'warn', 0, maxTimerMs],
] as const satisfies readonly [string, OptionCheck['role'], Severity, minMs: number, maxMs: number][];

const signingAlgorithm = /^(RS|PS|ES)(256|384|512)$/;
/** The groups that the kernel keeps apart for each pod. */

/** Finds a size such as `512m`, which is half a byte, or `512` without a unit. */
function tinySize(sizes: Readonly<Record<string, string>>): string | undefined {
  const isTiny = (size: string): boolean =>
    tryParseQuantity(size) !== undefined && unitsOf(size) > 0 && unitsOf(size) < 2 ** 16;
  const found = Object.entries(sizes).find(
    ([key, size]) => /^(memory|ephemeral-storage|\w+fs\.available)/.test(key) && isTiny(size),
  );
  return found && `${found[1]} for ${found[0]} is counted in bytes, and so has no effect: give a size such as 512Mi`;
}

function softBelowHard(config: Config): string | undefined {
  const { thresholds } = kubeletSettings(config).eviction;
  const hard = thresholds.filter(({ gracePeriodMs }) => gracePeriodMs === undefined);
  // A percentage compares only with a percentage. A threshold of 0 is turned off.
  const isBelow = (soft: Amount, other: Amount): boolean =>
    'percent' in soft === 'percent' in other && amountOf(soft, 1e6) > 0 && amountOf(soft, 1e6) <= amountOf(other, 1e6);
  const found = thresholds.find(
    (soft) =>
      !hard.includes(soft) && hard.some(({ signal, amount }) => signal === soft.signal && isBelow(soft.amount, amount)),
  );
  return found && `${found.signal} reaches its hard threshold first, so pods get no grace period: raise the soft one`;
}

function repeatedKey(pairs: readonly string[]): string | undefined {
  const keys = [...new Set(pairs)].map((pair) => pair.split('=')[0]);
  const repeated = keys.find((key, index) => keys.indexOf(key) < index);
  return repeated && `${repeated} has several values, but can have only one: remove the others`;
}

export const valueChecks: readonly OptionCheck[] = [
  ...(['systemReserved', 'kubeReserved', 'evictionHard', 'evictionSoft', 'evictionMinimumReclaim'] as const).map(
    (name): OptionCheck => ({
      options: [name],
      role: 'agent',
      severity: 'warn',
      problem: (config) => tinySize(config[name]),
    }),
  ),
  { options: ['notifyUrl', 'notifyFormat'], role: 'server', severity: 'refuse', problem: notifyUrlProblem },
  {
    options: ['heartbeatUrl'],
    role: 'server',
    severity: 'refuse',
    problem: ({ heartbeatUrl }) => heartbeatUrl !== '' && httpUrlProblem(heartbeatUrl),
  },
  { options: ['evictionSoft', 'evictionHard'], role: 'agent', severity: 'warn', problem: softBelowHard },
  { options: ['nodeLabel'], role: 'agent', severity: 'warn', problem: ({ nodeLabel }) => repeatedKey(nodeLabel) },
  {
    options: ['oidcRequiredClaim'],
    role: 'server',
    severity: 'advise',
    problem: ({ oidcRequiredClaim }) => repeatedKey(oidcRequiredClaim),
  },
  {
    options: ['shutdownDelayDuration'],
    role: 'server',
    severity: 'advise',
    problem: ({ shutdownDelayDuration }) =>
      shutdownDelayDuration >= stopTimeoutMs &&
      `balsad exits with an error if it has not stopped after ${formatDuration(stopTimeoutMs)}: give a shorter --shutdown-delay-duration`,
  },
  ...durationLimits.map(
    ([name, role, severity, minMs, maxMs]): OptionCheck => ({
      options: [name],
      role,
      severity,
      problem: (config) =>
        (config[name] < minMs || config[name] > maxMs) &&
        `${formatDuration(config[name])} cannot work: give ${formatDuration(minMs)} to ${formatDuration(maxMs)}`,
    }),
  ),
  {
    options: ['nodeMonitorGracePeriod'],
    role: 'server',
    severity: 'warn',
    problem: ({ nodeMonitorGracePeriod: grace, nodeStatusUpdateFrequency }) => {
      const heartbeatMs = Math.min(nodeStatusUpdateFrequency, maxHeartbeatMs);
      return (
        grace <= heartbeatMs &&
        `nodes report every ${formatDuration(heartbeatMs)}, so with ${formatDuration(grace)} healthy nodes become NotReady: give ${formatDuration(2 * heartbeatMs)} or more`
      );
    },
  },
  {
    options: ['unhealthyZoneThreshold'],
    role: 'server',
    severity: 'warn',
    problem: ({ unhealthyZoneThreshold: share }) =>
      share > 1 && `${share} is never reached: give a fraction of the nodes from 0 to 1, such as 0.55`,
  },
  {
    options: ['maxRequestsInflight', 'maxMutatingRequestsInflight'],
    role: 'server',
    severity: 'warn',
    problem: (config) =>
      config.maxRequestsInflight + config.maxMutatingRequestsInflight === 0 &&
      'their sum is the limit for all requests, and 0 does not turn it off: give a larger number',
  },
  {
    options: ['historyMaxBytes'],
    role: 'server',
    severity: 'warn',
    problem: ({ historyMaxBytes: size }) =>
      (tryParseQuantity(size) === undefined || unitsOf(size) < 2 ** 20) &&
      `${JSON.stringify(size)} is not a size of at least 1Mi, such as 256Mi or 2Gi`,
  },
  {
    options: ['authorizationMode'],
    role: 'server',
    severity: 'warn',
    problem: ({ authorizationMode: modes, authorizationConfig }) =>
      authorizationConfig === '' &&
      !modes.some((mode) => ['RBAC', 'AlwaysAllow', 'Webhook'].includes(mode)) &&
      'none of these lets the controllers and the scheduler work: add RBAC',
  },
  {
    options: ['oidcSigningAlgs'],
    role: 'server',
    severity: 'warn',
    problem: ({ oidcSigningAlgs: names }) =>
      names.length === 0
        ? 'no token would be accepted: name an algorithm such as RS256'
        : firstBad(
            names,
            (name) => signingAlgorithm.test(name),
            'is not RS, PS or ES with 256, 384 or 512, as in RS256',
          ),
  },
  {
    options: ['oidcRequiredClaim'],
    role: 'server',
    severity: 'warn',
    problem: ({ oidcRequiredClaim }) =>
      firstBad(oidcRequiredClaim, (pair) => /^[^=]+=/.test(pair), 'is not claim=value'),
  },
  {
    options: ['oidcUsernameClaim'],
    role: 'server',
    severity: 'warn',
    problem: ({ oidcUsernameClaim }) =>
      oidcUsernameClaim === '' && 'no token would name a user: give a claim such as sub',
  },
  {
    options: ['oidcIssuerUrl'],
    role: 'server',
    severity: 'warn',
    problem: ({ oidcIssuerUrl: url }) =>
      url !== '' &&
      (!URL.canParse(url) || /[?#]|\/\.well-known\//.test(url)) &&
      "give the issuer as the tokens' claim iss has it: an https:// URL without a query or /.well-known/",
  },
  {
    options: ['maxPods'],
    role: 'agent',
    severity: 'warn',
    problem: ({ maxPods }) => maxPods === 0 && '0 lets no pod run here: give a larger number, or use --role server',
  },
  {
    options: ['podMaxPids'],
    role: 'agent',
    severity: 'warn',
    problem: ({ podMaxPids: pids }) =>
      pids > 0 && pids < 10 && `no container can start with ${pids} processes and threads: give 100 or more, or 0`,
  },
  {
    options: ['allowedUnsafeSysctls'],
    role: 'agent',
    severity: 'warn',
    problem: ({ allowedUnsafeSysctls }) =>
      firstBad(
        allowedUnsafeSysctls,
        (name) => /^[\w./-]*\*?$/.test(name) && (name.endsWith('*') || namespacedSysctl.test(name)),
        'is not the name of a sysctl that a pod can have for itself, such as net.core.somaxconn: set it on the host',
      ),
  },
  {
    options: ['containerRuntimeEndpoint'],
    role: 'agent',
    severity: 'warn',
    problem: ({ containerRuntimeEndpoint: endpoint }) =>
      !/^$|^(unix:(\/\/)?)?\//.test(endpoint) &&
      'give the absolute path of a socket, as in unix:///run/containerd/containerd.sock',
  },
];
