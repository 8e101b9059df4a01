// How add-ons build on Balsa's CNI configuration: Multus delegates to it, and a chained plugin such as Istio's appends itself. Pure.
import { basename } from 'node:path';
import { cniConfigFileName } from './cni-config.ts';

interface CniDelegate {
  readonly name?: string;
}

export interface CniPlugin {
  readonly type: string;
  /** Multus's: copies of the configurations that it delegates to, or the file or name of one. */
  readonly delegates?: readonly CniDelegate[];
  readonly clusterNetwork?: string;
}

export interface CniList {
  readonly cniVersion?: string;
  readonly name?: string;
  readonly plugins: readonly CniPlugin[];
}

/** Parses a `.conflist` or a `.conf`. Throws unless each plugin has a type that is a file name. */
export function parseCniList(text: string): CniList {
  const config = JSON.parse(text) ?? {};
  const list = config.plugins ? config : { cniVersion: config.cniVersion, name: config.name, plugins: [config] };
  const isPlugin = (plugin: Partial<CniPlugin> | null): boolean =>
    typeof plugin?.type === 'string' && /^\w[\w.-]*$/.test(plugin.type);
  if (!Array.isArray(list.plugins) || !list.plugins.every(isPlugin)) throw new Error('a plugin has no valid "type"');
  return list;
}

/** Returns Balsa's current configuration, followed by the plugins that add-ons have appended to its `copy`. */
export function withChainedPlugins(own: CniList, copy: CniList | undefined): CniList {
  const chained = copy?.plugins.filter(({ type }) => !own.plugins.some((plugin) => plugin.type === type)) ?? [];
  return { ...own, plugins: [...own.plugins, ...chained] };
}

/** Returns `outer` with `inner` as its first delegate, or undefined if `outer` does not delegate to that network. */
export function delegatingTo(inner: CniList, outer: CniList): CniList | undefined {
  const [first, ...others] = outer.plugins;
  if (first === undefined) return undefined;
  const { clusterNetwork, delegates, ...plugin } = first;
  const using = (...list: CniDelegate[]): CniList => ({
    ...outer,
    plugins: [{ ...plugin, delegates: list }, ...others],
  });
  // Thin Multus embeds the network once, at its start, and would keep an outdated MTU.
  if (Array.isArray(delegates))
    return delegates[0]?.name === inner.name ? using(inner, ...delegates.slice(1)) : undefined;
  if (![cniConfigFileName, inner.name].includes(basename(String(clusterNetwork)))) return undefined;
  // From a file, Multus 4.3 loses the address ranges when it deletes a pod, and frees no address. These two options need the file.
  return 'defaultNetworks' in plugin || 'auxiliaryCNIChainName' in plugin ? outer : using(inner);
}
