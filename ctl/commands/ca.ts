import type { Command } from 'commander';
import { AuthoritiesService } from '../../proto/generated/balsa/control/v1/authorities.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { warnOfLosses } from '../losses/report.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';

const rotationLoss =
  "a rotation invalidates all join tokens, users' certificates, and copies of kubeconfigs and of service account tokens";

/** `balsactl ca rotate`. */
export function addCa(program: Command): void {
  program
    .command('ca')
    .description("manage the cluster's certificate authorities (CAs)")
    .command('rotate')
    .description(
      'replace the CAs, certificates and service account tokens while the cluster runs, and delete the join tokens',
    )
    .option('--force', 'wait only 30 s for nodes and pods: unreachable nodes will need balsad rejoin', false)
    .addOption(outputOption())
    .action(async (flags: OutputFlags & { force: boolean }) => {
      using client = connect(program.opts<ConnectionFlags>(), AuthoritiesService);
      warnOfLosses([rotationLoss]);
      for await (const { text } of client.rotate({ force: flags.force })) tell(flags, text, { text });
    });
}
