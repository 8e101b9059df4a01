import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { unmountBelow } from '../../daemon/host/mount-table.ts';
import { stopProcess } from './commands.ts';
import { typeScriptFlags } from './typescript-flags.ts';

/** Stands in for a hard NFS mount whose server comes and goes. */
export interface Share {
  freeze(): Promise<void>;
  thaw(): Promise<void>;
  /** Fails all calls that wait, and unmounts it. */
  remove(): Promise<void>;
}

/** Mounts a FUSE file system at `path`, in which every name is an empty directory. */
export async function mountShare(path: string): Promise<Share> {
  mkdirSync(path, { recursive: true });
  const device = openSync('/dev/fuse', 'r+');
  const stdio = ['ignore', 'ignore', 'inherit', device] as const;
  const options = 'fd=3,rootmode=40000,user_id=0,group_id=0,allow_other';
  execFileSync('mount', ['-i', '-t', 'fuse', '-o', options, 'share', path], { stdio: [...stdio] });
  const server = fork(new URL('share-server.ts', import.meta.url), {
    execArgv: [...typeScriptFlags],
    stdio: [...stdio, 'ipc'],
  });
  closeSync(device);
  const setFrozen = async (isFrozen: boolean): Promise<void> => {
    server.send(isFrozen);
    await once(server, 'message');
  };
  await setFrozen(false);
  return {
    freeze: () => setFrozen(true),
    thaw: () => setFrozen(false),
    async remove() {
      await stopProcess(server);
      await unmountBelow(path);
    },
  };
}

/** How many threads of these processes wait for a FUSE server. */
export function waitingThreads(pids: readonly number[]): number {
  return pids.flatMap((pid) => {
    try {
      const tasks = `/proc/${pid}/task`;
      return readdirSync(tasks).filter((id) =>
        /fuse_(?!dev)|request_wait_answer/.test(readFileSync(`${tasks}/${id}/wchan`, 'utf8')),
      );
    } catch {
      // It has ended meanwhile.
      return [];
    }
  }).length;
}
