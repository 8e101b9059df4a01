import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { readVariables, withVariables } from '../../daemon/config/environment-file.ts';
import { environmentName, kebab, optionRows } from '../../daemon/config/options.ts';
import { replaceFile } from '../../daemon/lib/replace-file.ts';
import { proxyVariables } from '../../daemon/transport/http/proxy-environment.ts';
import { UsageError } from '../command-line/usage-error.ts';

export { serviceOptionsFile } from '../../daemon/config/environment-file.ts';

const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');

export const readOptions = (file: string): Record<string, string> => readVariables(textOf(file));

/** Sets variables in `file`; undefined removes one. */
export function writeOptions(file: string, variables: Readonly<Record<string, string | undefined>>): void {
  const text = withVariables(textOf(file), variables);
  // A token may be in it.
  replaceFile(file, text, 0o600, { directoryMode: 0o755 });
}

/** balsad's flags as variables. Paths become absolute, as the service starts in another directory. */
export function variablesOf(flags: Readonly<Record<string, unknown>>): Record<string, string> {
  const given = [{ name: 'config', kind: 'path' }, ...optionRows].filter(({ name }) => flags[name] !== undefined);
  return Object.fromEntries(
    given.map(({ name, kind }) => {
      const value = String(flags[name]);
      if (/[\r\n]/.test(value)) throw new UsageError(`--${kebab(name)}: the value must be one line`);
      return [environmentName(name), kind === 'path' && value !== '' ? resolve(value) : value];
    }),
  );
}

/** The proxy variables of `env`, which systemd would not pass on. None if `options` has its own, even an empty one. */
export const inheritedProxy = (options: Record<string, string>, env: NodeJS.ProcessEnv): Record<string, string> =>
  Object.keys(options).some((name) => /^(https?|no)_proxy$/i.test(name)) ? {} : proxyVariables(env);

/** sudo drops a proxy that the host sets for all logins. Only a first installation takes it up, so an upgrade changes nothing. */
export function installerEnvironment(
  optionsFile: string,
  env: NodeJS.ProcessEnv = process.env,
  ofLogins = '/etc/environment',
): NodeJS.ProcessEnv {
  const isComplete = existsSync(optionsFile) || Object.keys(proxyVariables(env)).length > 0;
  return isComplete ? env : { ...readOptions(ofLogins), ...env };
}
