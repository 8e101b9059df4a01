import type { Store } from '../store/store.ts';
import { readSettings } from './server-settings.ts';

/** compat(0.6.0): The members that last started with that release, also those that are down or have no Node. */
export async function olderServers(store: Pick<Store, 'range' | 'members'>): Promise<string[]> {
  const [{ record }, members] = await Promise.all([readSettings(store), store.members()]);
  return Object.entries(record?.servers ?? {})
    .filter(([name, server]) => !server.keepsNewerFields && members.some((member) => member.name === name))
    .map(([name]) => name);
}
