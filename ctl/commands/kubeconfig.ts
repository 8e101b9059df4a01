import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { readNamedContext } from '../../daemon/client/kubeconfig.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { findAdminKubeconfig } from '../client/find-kubeconfig.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { becomeInvokingUser, mergeIntoFile } from '../kubeconfig/user-file.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';

/** `balsactl kubeconfig`: gives a user the administrator's access to the cluster. */
export function addKubeconfig(program: Command): void {
  program
    .command('kubeconfig')
    .description(
      "add the administrator's access to your ~/.kube/config, also under sudo. It is copied from this server, or from --kubeconfig",
    )
    .option('--to <file>', 'the file to merge into (default: ~/.kube/config)')
    .addOption(outputOption())
    .action((flags: OutputFlags & { to?: string }) => {
      const { server, kubeconfig, context: sourceContext } = program.opts<ConnectionFlags>();
      if (server !== undefined)
        throw new UsageError(
          '--server: this command calls no server; change the address with kubectl config set-cluster',
        );
      const from = kubeconfig ?? findAdminKubeconfig();
      const { context: source, entries } = readNamedContext(from, sourceContext);
      if (source.token === undefined && (source.cert === undefined || source.key === undefined))
        throw new Error(
          `${from}: only a client certificate with its key, or a token, can be copied: add this file to KUBECONFIG instead`,
        );
      const usual = join(becomeInvokingUser(), '.kube/config');
      const path = resolve(flags.to ?? usual);
      const { context, currentContext, madePrivate } = mergeIntoFile(path, source);
      tell(flags, `the context ${context} is in ${path}`, { path, context, currentContext });

      const note = (text: string): void => void process.stderr.write(`${text}\n`);
      const fields = { ...entries.cluster.fields, ...entries.user.fields };
      for (const field of ['as', 'tokenFile', 'proxy-url'].filter((name) => fields[name]))
        note(`Warning: the field "${field}" of ${from} was not copied`);
      if (madePrivate) note(`${path} holds a credential, so it is now private to its owner`);
      if (!(process.env['KUBECONFIG'] || usual).split(':').some((file) => resolve(file) === path))
        note(`hint: kubectl reads another file until you export KUBECONFIG=${path}`);
      if (currentContext !== context)
        note(
          `hint: the current context is still ${currentContext}; switch with: kubectl config use-context ${context}`,
        );
    });
}
