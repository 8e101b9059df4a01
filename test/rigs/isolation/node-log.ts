// The uncaught errors in a node's log. Each restarts a component, which all users notice.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import type { TestNode } from '../../harness/test-node.ts';
import type { Findings } from './findings.ts';

/** Returns a function that reports those which have been logged since its last call. */
export function followLog(node: TestNode, findings: Findings): (evidence: unknown) => void {
  let position = 0;
  return (evidence) => {
    const file = openSync(node.log, 'r');
    const bytes = Buffer.alloc(fstatSync(file).size - position);
    readSync(file, bytes, { position });
    closeSync(file);
    const length = bytes.lastIndexOf('\n') + 1;
    position += length;
    for (const line of bytes.toString('utf8', 0, length).split('\n')) {
      if (!/^\{.*"origin":"(uncaught|unhandled)/.test(line)) continue;
      const { component, err } = JSON.parse(line);
      findings.add('node failed', `${component} has an uncaught error: ${err?.message}`, { err, evidence });
    }
  };
}
