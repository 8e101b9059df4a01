import type { TAP } from 'tap';

/**
 * Runs a command that prints TAP as a subtest. `t.spawn` alone adds tap's loader to NODE_OPTIONS, which measures coverage in the
 * child and in each balsad and balsactl below it, for several times their CPU time.
 */
export function spawnTest(
  t: TAP,
  name: string,
  command: readonly string[],
  options: { readonly env?: NodeJS.ProcessEnv; readonly timeout: number },
): void {
  const given = process.env['NODE_OPTIONS'];
  const restore = given === undefined ? ['-u', 'NODE_OPTIONS'] : [`NODE_OPTIONS=${given}`];
  // The runner's namespaces are the parent's. Children that run side by side each need their own.
  const env = { ...process.env, ...options.env, BALSA_TEST_ISOLATED: '' };
  t.spawn('env', [...restore, ...command], { ...options, env }, name);
}
