// Finds the advice in Balsa's messages that changes something, and names its kind of action.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathOf, withDescendants } from '../../../ctl/command-line/command-tree.ts';
import { program } from '../../../ctl/program.ts';
import { projectFiles, root } from '../../docs/pages.ts';

/** Every other command of balsactl counts as a change, so a new one cannot be overlooked. */
const readOnly =
  /^(status|why|logs|events|top|trace|console|doctor|daemon|support-bundle|get|describe|explain|history|completion|port-forward|help)\b| (list|get|status|history|backups|check|export|save)$/;
const ownCommands = withDescendants(program)
  .filter(({ commands }) => commands.length === 0)
  .map((command) => pathOf(command).join(' '))
  .filter((words) => !readOnly.test(words));

const commands = [
  `balsactl (?:${ownCommands.join('|')})`,
  'balsad (?:join|rejoin|leave|--(?!help|version)[a-z-]+)',
  'kubectl (?:delete (?!also)[a-z<>]+|delete(?! )|rollout (?:restart|undo|pause|resume))',
  'kubectl (?:annotate|apply|cordon|create|drain|edit|label|patch|replace|scale|set|taint|uncordon)',
  'systemctl (?:start|stop|restart|enable|disable|edit|kill)',
  'helm (?:rollback|uninstall)|restic (?:forget|prune|repair|unlock)|etcdutl snapshot restore|k3s-killall.sh',
];
/** A command, and the rest of its clause. */
const commandPattern = new RegExp(
  `\\b(${commands.join('|')})(?![\\w-])(?=(.*?)(?:[,;:.] | (?:and|or|before) |['"\`)]|$))`,
  'g',
);
/** With one of these flags, a command is another kind of action. */
const decisiveFlags =
  /--(abort|clean|force|from-node|grace-period|into|keep-volumes|move-volumes|node|replace)(?![\w-])/g;

/** Advice in words that can reach a volume, or the processes that write to one. */
const phrases: Readonly<Record<string, RegExp>> = {
  'move away': /\bmove (it|<>) away/i,
  reboot: /\b(and|or|then|,) reboot\b/,
  fsck: /\b(with|need) fsck/,
  'umount --force': /\bumount --force/,
  'kill process': /\bkill (process|-\w+) <>/,
  'delete the claim': /\bdelete (the|this) claim|create the claim again/i,
  'delete the HelmChart': /\bdelete the HelmChart/i,
  'delete the directory': /\bdelete th(e|at) directory|copy of the volume: delete it/i,
  'remove the finalizer': /\bremove the finalizer/i,
  'recreate the pods': /\b(recreate|restart) (the|those) pods?\b/i,
};

/** Returns the kinds of action that a line of source names, such as `balsactl volume accept --node`. */
export function actionsIn(line: string): string[] {
  if (/^\s*(\/[/*]|\*|#)/.test(line)) return [];

  const text = line
    .replace(/ \/\/ .*/, '')
    .replace(/\$\{(?![^{}]*(balsa|kubectl))[^{}]*\}/g, '<>')
    .replace(/ (-n|--kubeconfig) <[\w.]*>/g, '');
  const named = [...text.matchAll(commandPattern)].map(([, command, rest]) =>
    [command, ...(rest.match(decisiveFlags) ?? []).sort()].join(' '),
  );
  return [...named, ...Object.keys(phrases).filter((action) => phrases[action].test(text))];
}

const hasMessages = /\.tsx?$|^deploy\/(install\.sh|debian\/post)/;
/** Help texts describe commands, and answer no complaint. */
const leftOut = /\.test\.|\/(testing|help|completion|types)\//;

/** Returns each kind of action with the `file:line` of its messages. */
export function printedActions(): Map<string, string[]> {
  const files = ['daemon', 'ctl', 'console', 'sdk', 'deploy']
    .flatMap((folder) => projectFiles(folder))
    .filter((file) => hasMessages.test(file) && !leftOut.test(file));
  const places = new Map<string, string[]>();
  for (const file of files)
    for (const [index, line] of readFileSync(join(root, file), 'utf8').split('\n').entries())
      for (const action of actionsIn(line)) places.getOrInsert(action, []).push(`${file}:${index + 1}`);
  return new Map([...places].sort(([a], [b]) => a.localeCompare(b)));
}
