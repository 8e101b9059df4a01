// The CPU time of one command: the archive's balsactl, and its kubectl.
//
// Each program is called 20 times, after a call that fills its caches.
import { execFileSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printRow } from './common/markdown.ts';
import { cpuSeconds } from './common/processes.ts';
import { sized } from './common/size.ts';
import { stageBalsactl } from './common/staged-balsactl.ts';
import { Testbed } from './common/testbed.ts';

const calls = sized(20, 1);
enterPrivateNetwork(import.meta.url);

await withCleanUp(async (scope) => {
  const { kubeconfig } = await new Testbed(scope).startServer();
  const scratch = temporaryDirectory(scope);
  const programs = [stageBalsactl(scratch), 'kubectl'];
  const PATH = `${join(dirname(process.execPath), '../fallback')}:${process.env['PATH']}`;
  const options = { env: { PATH, HOME: scratch, KUBECONFIG: kubeconfig }, stdio: 'ignore' } as const;

  printHeader(['CPU ms', 'balsactl', 'kubectl', 'balsactl / kubectl']);
  for (const args of [['--help'], ['get', 'pods']]) {
    // Both programs fill their caches at the first call.
    for (const program of programs) execFileSync(program, args, options);
    const ms = [0, 0];
    for (let call = 0; call < calls; call++)
      for (const [index, program] of programs.entries()) {
        const before = cpuSeconds(process.pid);
        execFileSync(program, args, options);
        ms[index] += (1000 * (cpuSeconds(process.pid) - before)) / calls;
      }
    printRow([args.join(' '), ...ms.map(figure), `${(ms[0] / ms[1]).toFixed(1)}x`]);
  }
});
