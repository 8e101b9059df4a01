// Preloaded into a built balsactl or balsad. At the exit, it writes every command with its flags to descriptor 3, hidden ones included.
import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { Command, Option } from 'commander';

function spellingsOf({ short, long, required, optional, argChoices }: Option): string[] {
  const values = required || optional ? (argChoices ?? ['*']).map((value) => `=${value}`) : [];
  const endings = required ? values : ['', ...values];
  return [short, long].flatMap((name) => (name === undefined ? [] : endings.map((ending) => name + ending)));
}

function flagsBelow(command: Command, path: string): [string, string[]][] {
  return [
    [path, command.options.flatMap(spellingsOf)],
    ...command.commands.flatMap((sub) =>
      [sub.name(), ...sub.aliases()].flatMap((name) => flagsBelow(sub, `${path} ${name}`)),
    ),
  ];
}

// A bundle exports nothing, but its root command subscribes to the event of --version.
const { on } = EventEmitter.prototype;
Object.assign(EventEmitter.prototype, {
  on(this: Command & EventEmitter, event: string, listener: () => void): unknown {
    if (event === 'option:version')
      process.once('exit', () => writeFileSync(3, JSON.stringify(Object.fromEntries(flagsBelow(this, this.name())))));
    return on.call(this, event, listener);
  },
});
