import type { Plugin } from '../../../proto/generated/balsa/control/v1/control.ts';

export interface ServerPlugins {
  readonly server: string;
  readonly plugins: readonly Pick<Plugin, 'name' | 'digest'>[];
}

/** Returns a line for each plug-in that does not run in the same version on all of these servers. */
export function pluginDifferences(servers: readonly ServerPlugins[]): string[] {
  const names = new Set(servers.flatMap(({ plugins }) => plugins.map(({ name }) => name)));
  return [...names].sort().flatMap((name) => {
    const versions = servers.map(({ plugins }) => plugins.find((plugin) => plugin.name === name)?.digest || 'none');
    if (new Set(versions).size === 1) return [];
    return `${name}: ${servers.map(({ server }, index) => `${server} runs ${versions[index]}`).join(', ')}`;
  });
}
