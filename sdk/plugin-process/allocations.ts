import type { HeapProfiler, Session } from 'node:inspector';
import { createRequire } from 'node:module';

const samplingBytes = 16_384;
let session: Session | undefined;

/**
 * Returns `path:line` of the function in `paths` that has allocated most of what is still alive, or nothing. The first call starts
 * the sampling, which slows the process a little. The session is within the process, and opens no port.
 */
export function largestAllocator(paths: readonly string[]): string {
  if (!process.features.inspector) return '';
  if (session === undefined) {
    session = new (createRequire(import.meta.url)('node:inspector').Session)() as Session;
    session.connect();
    session.post('HeapProfiler.startSampling', { samplingInterval: samplingBytes });
  }
  const sizes = new Map<string, number>();
  const count = ({ callFrame, selfSize, children }: HeapProfiler.SamplingHeapProfileNode, caller: string): void => {
    const site = paths.includes(callFrame.url) ? `${callFrame.url}:${callFrame.lineNumber + 1}` : caller;
    if (site !== '') sizes.set(site, (sizes.get(site) ?? 0) + selfSize);
    for (const child of children) count(child, site);
  };
  // A session in the same thread answers at once.
  session.post('HeapProfiler.getSamplingProfile', (error, result) => {
    if (error === null) count(result.profile.head, '');
  });
  return [...sizes].sort(([, a], [, b]) => b - a)[0]?.[0] ?? '';
}
