// What a test gets as `tap`: through `paths` in tsconfig.json, through resolve-tap.ts, or bundled by precompile.ts.
import './strict-comparisons.ts';

export * from '../../node_modules/tap/dist/esm/index.js';
export { default } from '../../node_modules/tap/dist/esm/index.js';
