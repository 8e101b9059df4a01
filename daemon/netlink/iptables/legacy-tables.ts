import { existsSync, readFileSync } from 'node:fs';
import type { IpFamily } from '../ip-families.ts';
import { ipFamilies } from '../ip-families.ts';
import type { Netlink } from '../netlink.ts';

/** Whether iptables-legacy has the table. Unlike its programs, asking this way does not create it. */
export async function hasLegacyTable(family: IpFamily, table: string): Promise<boolean> {
  const path = `/proc/net/${family}_tables_names`;
  // Synchronous, because it is polled: /proc never blocks, and the thread pool would cost more than the read.
  return existsSync(path) && readFileSync(path, 'utf8').split('\n').includes(table);
}

/** A text that changes when rules come or go in these tables of iptables-legacy. Starts no process. */
export async function pollLegacyTables(netlink: Netlink, tables: readonly string[]): Promise<string> {
  const outlines: string[] = [];
  for (const family of ipFamilies()) {
    for (const table of tables) {
      outlines.push((await hasLegacyTable(family, table)) ? await netlink.xtablesOutline(family, table) : '');
    }
  }
  return outlines.join();
}
