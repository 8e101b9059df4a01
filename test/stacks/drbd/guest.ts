// Runs the DRBD driver inside a machine. Each line of input is a call, and each line of output its result.
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import type { Logger } from '../../../daemon/lib/logger.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { loadNetlink } from '../../../daemon/netlink/netlink.ts';
import { DrbdDevice } from '../../../daemon/volumes/replication/node/drbd/device.ts';
import { firewallTable } from '../../../daemon/volumes/replication/node/drbd/firewall.ts';
import { whyHostHoldsNoCopy } from '../../../daemon/volumes/replication/node/drbd/module.ts';
import { listCopies } from '../../../daemon/volumes/replication/node/drbd/status.ts';
import { watchDevices } from '../../../daemon/volumes/replication/node/drbd/watch.ts';

const changed = new Set<string>();
let lastWrite = 'none';

async function writeDurably(path: string, text: string): Promise<void> {
  const file = await open(path, constants.O_CREAT | constants.O_WRONLY | constants.O_TRUNC | constants.O_SYNC);
  await file.write(text).finally(() => file.close());
}

const calls = Object.assign(new DrbdDevice(process.argv[2]!), {
  whyHostHoldsNoCopy,
  sh: async (script: string) => (await runProgram('sh', ['-ec', script])).stdout.trim(),
  copies: async () => [...(await listCopies()).keys()],
  hasFirewall: async () => (await loadNetlink().nftablesTable('ip', firewallTable)) !== null,
  async watch() {
    const logger = { warn: console.error } as Logger;
    void watchDevices((id) => changed.add(id), logger, new AbortController().signal);
  },
  async takeChanges() {
    const ids = [...changed];
    changed.clear();
    return ids;
  },
  async startWrite(text: string) {
    lastWrite = 'pending';
    writeDurably('/volume/file', text).then(
      () => (lastWrite = 'done'),
      () => (lastWrite = 'failed'),
    );
  },
  lastWrite: async () => lastWrite,
});
export type Guest = typeof calls;

async function serve(): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = JSON.parse(line);
    try {
      console.log(JSON.stringify({ result: await Reflect.apply(calls[name as keyof Guest], calls, args) }));
    } catch (error) {
      console.log(JSON.stringify({ error: errorMessage(error) }));
    }
  }
  process.exit();
}
await serve();
