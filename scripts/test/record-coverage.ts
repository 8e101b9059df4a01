// Preloaded into each test process by coverage.ts: writes V8's counts for the precompiled modules, in the format that c8 reads.
// NODE_V8_COVERAGE would also write every source map and library, and would reach each program that a test starts.
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';

const directory = new URL('../../build/coverage/', import.meta.url);
const compiled = new URL('compiled/', directory).href;

const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });

process.on('exit', () => {
  // A session with its own thread answers before `post` returns.
  session.post('Profiler.takePreciseCoverage', (error, coverage) => {
    if (error) throw error;
    const result = coverage.result.filter(({ url }) => url.startsWith(compiled) && url.endsWith('.js'));
    if (result.length > 0) writeFileSync(new URL(`counts/${randomUUID()}.json`, directory), JSON.stringify({ result }));
  });
});
