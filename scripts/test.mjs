// npm test [-- <suite>|<file>...]: the runner is TypeScript (scripts/test/), so the npm packages have to be there before it loads.
import './compiler-cache.mjs';
import { installNpmPackages } from './setup.mjs';

if (process.env.BALSA_SKIP_SETUP !== '1') installNpmPackages();
await import('tsx');
await import('./test/main.ts');
