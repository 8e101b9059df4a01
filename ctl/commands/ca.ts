import type { Command } from 'commander';
import { AuthoritiesClient, type RotateAuthoritiesStep } from '../../proto/generated/balsa/control/v1/authorities.ts';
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
      const client = connect(program.opts<ConnectionFlags>(), AuthoritiesClient);
      warnOfLosses([rotationLoss]);
      try {
        for await (const step of client.rotate({ force: flags.force })) {
          const { text } = step as RotateAuthoritiesStep;
          tell(flags, text, { text });
        }
      } finally {
        client.close();
      }
    });
}
