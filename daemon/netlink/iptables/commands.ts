import { isMissingProgram, runProgram } from '../../lib/run-program.ts';
import type { IpFamily } from '../ip-families.ts';

/** Which implementation: the host's default, or one by name. */
export type IptablesVariant = '' | 'nft' | 'legacy';

/** Tens of thousands of Services take minutes to restore, and hundreds of megabytes to list. */
const limits = { timeoutMs: 900_000, maxOutputBytes: 500 << 20 };

/** The `iptables` programs of one family. Each call waits for the lock that legacy iptables needs. */
export class IptablesCommands {
  readonly #prefix: string;

  constructor(family: IpFamily, variant: IptablesVariant) {
    const name = family === 'ip' ? 'iptables' : 'ip6tables';
    this.#prefix = variant === '' ? name : `${name}-${variant}`;
  }

  /** The variant's programs under their own names, else under the plain ones; undefined when the host has neither. */
  static async find(family: IpFamily, variant: 'nft' | 'legacy'): Promise<IptablesCommands | undefined> {
    for (const commands of [new IptablesCommands(family, variant), new IptablesCommands(family, '')]) {
      try {
        const version = await commands.#run(commands.#prefix, ['--version']);
        if (version.includes('nf_tables') === (variant === 'nft')) return commands;
      } catch (error) {
        if (!isMissingProgram(error)) throw error;
      }
    }
    return undefined;
  }

  /** Applies the input's tables, each in one step, leaving chains alone that it does not name. */
  async restore(input: string): Promise<void> {
    await this.#run(`${this.#prefix}-restore`, ['--noflush', '--wait', '5'], input);
  }

  /** All tables, or one. */
  save(table?: string): Promise<string> {
    return this.#run(`${this.#prefix}-save`, table === undefined ? [] : ['-t', table]);
  }

  /** True when the program succeeded. */
  async try(...args: string[]): Promise<boolean> {
    try {
      await this.#run(this.#prefix, ['--wait', '5', ...args]);
      return true;
    } catch {
      return false;
    }
  }

  async run(...args: string[]): Promise<void> {
    await this.#run(this.#prefix, ['--wait', '5', ...args]);
  }

  async #run(program: string, args: readonly string[], input = ''): Promise<string> {
    return (await runProgram(program, args, { ...limits, input })).stdout;
  }
}
