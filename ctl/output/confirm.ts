import { createInterface } from 'node:readline';

/** Throws unless the answer on standard input is yes. */
export async function confirm(question: string): Promise<void> {
  const prompt = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`${question} [y/N] `);
  const { value: answer } = await prompt[Symbol.asyncIterator]().next();
  prompt.close();
  if (answer === undefined || !process.stdin.isTTY) process.stderr.write('\n');
  // An open pipe would keep the process alive.
  process.stdin.destroy();
  if (answer === undefined) throw new Error('no answer, so nothing was changed: --yes goes on without asking');
  if (!/^y(es)?$/i.test(answer.trim())) throw new Error('cancelled, nothing was changed');
}
