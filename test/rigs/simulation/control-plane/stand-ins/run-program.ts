import { type runProgram as realRunProgram, runProgramSync } from '../../../../../daemon/lib/run-program.ts';

export * from '../../../../../daemon/lib/run-program.ts';

/** Blocks: virtual time would race ahead of the program. */
export const runProgram: typeof realRunProgram = async (program, args, { signal, ...options } = {}) => {
  signal?.throwIfAborted();
  return runProgramSync(program, args, options);
};
