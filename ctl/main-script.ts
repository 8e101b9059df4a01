// ctl/main.ts for a bundle that is a script, and so has no top-level await.
import { runBalsactl } from './run.ts';

/** Node's exit code for a top-level await that never settles. */
const exitUnsettled = (): never => process.exit(13);

process.once('beforeExit', exitUnsettled);
void runBalsactl().finally(() => process.off('beforeExit', exitUnsettled));
