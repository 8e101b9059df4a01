import { type ProgramError, runProgram } from '../run-program.ts';

const manager = ['org.freedesktop.systemd1', '/org/freedesktop/systemd1', 'org.freedesktop.systemd1.Manager'];
/** systemd's text: busctl does not print the name of a D-Bus error. An active slice is recognized without it. */
const unitExistsText = /already (loaded|exists)/;

const call = (method: string, signature: string, ...values: string[]): Promise<unknown> =>
  runProgram('busctl', ['call', ...manager, method, signature, ...values], { timeoutMs: 60_000 });

const isActive = (name: string): Promise<boolean> =>
  runProgram('systemctl', ['is-active', name], { timeoutMs: 60_000 }).then(
    () => true,
    () => false,
  );

/**
 * Makes a slice for as long as this system runs, or changes the one that is there; systemd makes its cgroup and those above it.
 * `properties`: unsigned numbers by their names on D-Bus. Rejects with what systemd said.
 */
export async function setSlice(name: string, properties: Readonly<Record<string, bigint>>): Promise<void> {
  const rows = Object.entries(properties);
  const values = rows.flatMap(([property, value]) => [property, 't', String(value)]);
  // As without default dependencies a shutdown does not wait for what is in it.
  const all = [String(rows.length + 1), 'DefaultDependencies', 'b', 'false', ...values];
  try {
    await call('StartTransientUnit', 'ssa(sv)a(sa(sv))', name, 'replace', ...all, '0');
  } catch (error) {
    if (!unitExistsText.test((error as ProgramError).stderr) && !(await isActive(name))) throw error;
    await call('SetUnitProperties', 'sba(sv)', name, 'true', String(rows.length), ...values);
  }
}

/** Ends what runs in these slices and takes them away. They may be gone already, or there may be no systemd. */
export async function removeSlices(names: readonly string[]): Promise<void> {
  await runProgram('systemctl', ['stop', ...names]).catch(() => undefined);
}
