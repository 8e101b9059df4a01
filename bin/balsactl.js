#!/usr/bin/env node
// @ts-check
// balsactl as npm installs it.
import { requireBundles, requireNode } from './first-start.js';

const startsRealNodes = process.argv.includes('dev') && process.argv.includes('--real') && process.geteuid?.() === 0;
if (process.argv[2] === 'install' || startsRealNodes) requireNode();
else requireBundles();
await import(new URL('../dist/balsactl.js', import.meta.url).href);
