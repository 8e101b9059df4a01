#!/usr/bin/env node
// @ts-check
// balsactl as npm installs it.
import { requireBundles, requireNode } from './first-start.js';

if (process.argv[2] === 'install') requireNode();
else requireBundles();
await import(new URL('../dist/balsactl.js', import.meta.url).href);
