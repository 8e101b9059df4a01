import { runCommand } from '../commands.ts';

export interface ScriptResult {
  readonly code: number;
  /** Both streams. */
  readonly output: string;
}

/** Another operating system than the host's. The files beside this one start them. */
export abstract class Machine {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  /** Runs a shell script as root; never throws. */
  abstract try(script: string, timeoutMs?: number): Promise<ScriptResult>;

  /** Like `try`, but a failure throws with the end of the output. */
  async sh(script: string, timeoutMs?: number): Promise<string> {
    const { code, output } = await this.try(script, timeoutMs);
    if (code !== 0) throw new Error(`${this.name}: ${script}: exit code ${code}\n${output.slice(-20_000)}`);
    return output;
  }
}

const loginEnvironment = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', 'HOME=/root'];

/** A system on the host's kernel, in namespaces of the process `pid`. */
export class NamespaceMachine extends Machine {
  readonly #enter: readonly string[];

  constructor(name: string, pid: number, namespaces: readonly string[], variables: readonly string[] = []) {
    super(name);
    this.#enter = [
      'nsenter',
      `--target=${pid}`,
      ...namespaces.map((kind) => `--${kind}`),
      'env',
      '-i',
      ...loginEnvironment,
      ...variables,
    ];
  }

  /** Returns the command line that runs `command` in it, with a login's environment. */
  enter(...command: string[]): string[] {
    return [...this.#enter, ...command];
  }

  async try(script: string, timeout?: number): Promise<ScriptResult> {
    const [program, ...args] = this.enter('sh', '-euc', `exec 2>&1\n${script}`);
    const { code, stdout, stderr } = await runCommand(program!, args, { timeout });
    return { code, output: `${stdout}${stderr}`.trim() };
  }
}
