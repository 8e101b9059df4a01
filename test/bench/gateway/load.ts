import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestNode } from '../../harness/test-node.ts';

export interface LoadResult {
  readonly requests: number;
  /** Socket errors, timeouts, and statuses from 400. */
  readonly failed: number;
  /** Requests a second. */
  readonly rate: number;
}

const script = (routes: number): string => `
local requests, last = {}, 0
function init() for i = 1, ${routes} do requests[i] = wrk.format("GET", "/", { Host = "r" .. (i - 1) .. ".bench.test" }) end end
function request() last = last % ${routes} + 1 return requests[last] end
function done(summary)
  local e = summary.errors
  print(string.format("result %d %d %d", summary.requests, e.connect + e.read + e.write + e.status + e.timeout, summary.duration))
end`;

/** Runs wrk in the node's network, over the hosts of all routes in turn. */
export function startLoad(
  node: TestNode,
  url: string,
  routes: number,
  seconds: number,
): { result: Promise<LoadResult>; stop(): void } {
  const file = join(node.directory, 'load.lua');
  writeFileSync(file, script(routes));
  const command = ['wrk', '-t1', '-c64', `-d${seconds}s`, '--timeout', '10s', '-s', file, url];
  const child = spawn(...node.namespace.enter(command), { stdio: ['ignore', 'pipe', 'inherit'] });
  const result = text(child.stdout).then((output) => {
    const [, requests, failed, microseconds] = /^result (\d+) (\d+) (\d+)/m.exec(output)?.map(Number) ?? [];
    if (!requests) throw new Error(`wrk made no request: ${output}`);
    return { requests, failed, rate: (requests * 1e6) / microseconds };
  });
  return { result, stop: () => void child.kill('SIGINT') };
}
