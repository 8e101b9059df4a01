import type { Command } from 'commander';
import { type RuntimeOptions, usesOwnContainerd } from '../../daemon/config/runtime-options.ts';
import { readRuntimeRecord } from '../../daemon/kubelet/runtime/runtime-record.ts';
import { parsePrefix } from '../../daemon/lib/ip.ts';
import { ownCniConfDir } from '../../daemon/network/cni-config.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { examineAppArmor } from '../doctor/apparmor-check.ts';
import { examine } from '../doctor/checks.ts';
import { examineDnsEgress } from '../doctor/dns-egress-check.ts';
import type { Finding, Verdict } from '../doctor/finding.ts';
import { gatherHostFacts } from '../doctor/host-facts.ts';
import { examineK3sConfig } from '../doctor/k3s-checks.ts';
import { examineNetwork } from '../doctor/network-checks.ts';
import { examineOptions } from '../doctor/option-checks.ts';
import { examinePodRange } from '../doctor/pod-range-check.ts';
import { examineReplication } from '../doctor/replication-check.ts';
import { examineRuntime } from '../doctor/runtime-checks.ts';
import { examineSeLinux } from '../doctor/selinux-check.ts';
import { type Colour, paint } from '../output/colours.ts';
import { outputOption, printResult } from '../output/output.ts';

interface DoctorFlags {
  readonly dataDir: string;
  readonly runDir: string;
  readonly cniBinDir?: string;
  readonly snapshotter: string;
  readonly docker?: boolean;
  readonly containerRuntimeEndpoint?: string;
  readonly podCidr?: string;
  readonly serviceCidr?: string;
  readonly k3sConfig?: string;
  readonly role: string;
  readonly output?: string;
}

const colours: Record<Verdict, Colour> = { ok: 'green', warning: 'yellow', failure: 'red' };
const labels: Record<Verdict, string> = { ok: 'OK', warning: 'warning', failure: 'FAILURE' };

/** A line for each finding, and a second, indented, that says what to do. */
export function printFindings(findings: readonly Finding[], coloured: boolean): string {
  const width = Math.max(...findings.map((finding) => finding.check.length));
  const lines = findings.flatMap(({ check, verdict, found, advice }) => {
    const label = labels[verdict].padEnd(7);
    const line = `${coloured ? paint(colours[verdict], label) : label}  ${check.padEnd(width)}  ${found}\n`;
    return advice === '' ? [line] : [line, `${' '.repeat(width + 11)}-> ${advice}\n`];
  });
  const count = (verdict: Verdict): number => findings.filter((finding) => finding.verdict === verdict).length;
  const summary = `\nOK: ${count('ok')}, warnings: ${count('warning')}, failures: ${count('failure')}\n`;
  return lines.join('') + summary;
}

function cidrs(text: string): string {
  if (text.split(',').every((cidr) => cidr.includes('/') && parsePrefix(cidr) !== undefined)) return text;
  throw new UsageError(`'${text}' is not a CIDR such as 10.244.0.0/16, nor two of them separated by a comma`);
}

function runtimeOf({ docker = false, containerRuntimeEndpoint = '', dataDir }: DoctorFlags): RuntimeOptions {
  const given = { docker, containerRuntimeEndpoint };
  // The record is closed to other users.
  return (usesOwnContainerd(given) && process.getuid?.() === 0 && readRuntimeRecord(dataDir)) || given;
}

/** `balsactl doctor`: exit code 0 when balsad can run here, 1 when something stands in its way. Needs no server. */
export function addDoctor(program: Command): void {
  program
    .command('doctor')
    .description('check that this host has what balsad needs, before or after it is installed')
    .option('--role <role>', 'server or agent: an agent listens on fewer ports', 'server')
    .option('--data-dir <directory>', "balsad's --data-dir", '/var/lib/balsa')
    .option('--run-dir <directory>', "balsad's --run-dir", '/run/balsa')
    .option('--cni-bin-dir <directory>', "balsad's --cni-bin-dir (default: as for balsad)")
    .option('--snapshotter <name>', "balsad's --snapshotter", 'overlayfs')
    .option('--docker', "balsad's --docker (default: the runtime that the node last used)")
    .option('--container-runtime-endpoint <socket>', "balsad's --container-runtime-endpoint (default: as for --docker)")
    .option('--pod-cidr <cidrs>', "balsad's --pod-cidr (default: that of the running node, else balsad's)", cidrs)
    .option('--service-cidr <cidrs>', "balsad's --service-cidr (default: as for --pod-cidr)", cidrs)
    .option('--k3s-config <file>', "list the keys of this k3s config.yaml that Balsa ignores (default: the service's)")
    .addOption(outputOption())
    .action(async (flags: DoctorFlags) => {
      if (flags.role !== 'server' && flags.role !== 'agent')
        throw new UsageError(`--role ${flags.role}: expected server or agent`);
      const target = { ...flags, server: flags.role === 'server' };
      const runtime = runtimeOf(flags);
      const findings = [
        ...examine(await gatherHostFacts(target), usesOwnContainerd(runtime)),
        ...(await examineRuntime(runtime, ownCniConfDir(flags.dataDir))),
        ...examineSeLinux(),
        ...(await examineAppArmor()),
        ...(await examineNetwork(target)),
        ...(await examinePodRange(program.opts(), target)),
        ...(await examineDnsEgress(program.opts(), target)),
        ...(await examineReplication(program.opts(), flags.dataDir)),
        ...examineK3sConfig(flags.k3sConfig),
        ...examineOptions(),
      ];
      printResult(flags, findings, () =>
        printFindings(findings, process.stdout.isTTY === true && process.env['NO_COLOR'] === undefined),
      );
      process.exitCode = findings.some(({ verdict }) => verdict === 'failure') ? exitCodes.refused : exitCodes.ok;
    });
}
