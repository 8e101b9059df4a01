import '../daemon/lib/exit-on-old-node.js';
import { runBalsactl } from './run.ts';

await runBalsactl();
