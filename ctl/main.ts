import { runBalsactl } from './run.ts';

await runBalsactl();
