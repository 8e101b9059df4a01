import { Command, type ParseOptions } from 'commander';
import { warnOfReplacedFlags, warnOnStderr } from '../daemon/config/repeated-flags.ts';
import { buildVersion } from '../daemon/lib/version.ts';
import { addAccess } from './commands/access.ts';
import { addApply } from './commands/apply.ts';
import { addCa } from './commands/ca.ts';
import { addCompletion, printOffers } from './commands/completion.ts';
import { addConfig } from './commands/config.ts';
import { addConsole } from './commands/console.ts';
import { addDelete } from './commands/delete.ts';
import { addDescribe } from './commands/describe.ts';
import { addDev } from './commands/dev.ts';
import { addDoctor } from './commands/doctor.ts';
import { addEdit } from './commands/edit.ts';
import { addEvents } from './commands/events.ts';
import { addExec } from './commands/exec.ts';
import { addExplain } from './commands/explain.ts';
import { addGet } from './commands/get.ts';
import { addHistory } from './commands/history.ts';
import { addImage } from './commands/image.ts';
import { addInstall } from './commands/install.ts';
import { addKubeconfig } from './commands/kubeconfig.ts';
import { addLabel } from './commands/label.ts';
import { addLogs } from './commands/logs.ts';
import { addMember } from './commands/member.ts';
import { addMigrate } from './commands/migrate.ts';
import { implyNamespace } from './commands/namespace-flag.ts';
import { addNode } from './commands/node.ts';
import { addPlugin } from './commands/plugin.ts';
import { addPortForward } from './commands/port-forward.ts';
import { addRollout } from './commands/rollout.ts';
import { addRun } from './commands/run.ts';
import { addScale } from './commands/scale.ts';
import { addSecretsEncrypt } from './commands/secrets-encrypt.ts';
import { addServer } from './commands/server.ts';
import { addSilence } from './commands/silence.ts';
import { addSnapshot } from './commands/snapshot.ts';
import { addStatus } from './commands/status.ts';
import { addSupportBundle } from './commands/support-bundle.ts';
import { addToken } from './commands/token.ts';
import { addTop } from './commands/top.ts';
import { addTrace } from './commands/trace.ts';
import { addUndo } from './commands/undo.ts';
import { addUpgrade } from './commands/upgrade.ts';
import { addVolume } from './commands/volume.ts';
import { addWhy } from './commands/why.ts';
import { completeWord } from './completion/scripts.ts';
import { formatHelp } from './help/format-help.ts';
import { resolveWords } from './help/resolve-words.ts';

class Program extends Command {
  /** `words` are the user's, without the program's name. */
  override async parseAsync(words: readonly string[] = [], options: ParseOptions = { from: 'user' }): Promise<this> {
    if (words[0] !== completeWord) return super.parseAsync(resolveWords(this, words), options);
    await printOffers(this, words.slice(1));
    return this;
  }
}

/** Every command there is; nothing runs until it parses. */
export const program = new Program('balsactl')
  .configureHelp({ formatHelp })
  .helpOption('-h, --help', 'show this help')
  .description('Inspect and manage a Balsa cluster.')
  .version(buildVersion, '-V, --version', 'print the version')
  .option('--kubeconfig <file>', "kubeconfig to use (default: $KUBECONFIG, ~/.kube/config, the server's own)")
  .option('--context <name>', 'context of the kubeconfig to use (default: the current one)')
  .option('--server <host:port>', 'server or load balancer to call, also as a URL (default: from the kubeconfig)')
  .showHelpAfterError('hint: balsactl help <command>')
  .hook('preAction', implyNamespace)
  .exitOverride();

for (const add of [
  addStatus,
  addSilence,
  addGet,
  addApply,
  addDelete,
  addLogs,
  addExec,
  addPortForward,
  addToken,
  addMember,
  addSnapshot,
  addNode,
  addVolume,
  addMigrate,
  addImage,
  addCa,
  addSecretsEncrypt,
  addConfig,
  addPlugin,
  addDoctor,
  addSupportBundle,
  addDescribe,
  addWhy,
  addEvents,
  addHistory,
  addUndo,
  addTrace,
  addScale,
  addRollout,
  addTop,
  addConsole,
  addExplain,
  addEdit,
  addLabel,
  addRun,
  addServer,
  addDev,
  addInstall,
  addUpgrade,
  addKubeconfig,
  addAccess,
  addCompletion,
])
  add(program);
for (const command of program.commands) for (const each of [command, ...command.commands]) each.exitOverride();
warnOfReplacedFlags(program, warnOnStderr);
