import { readFileSync } from 'node:fs';
import { eventually, type TestNode } from '../../harness/test-node.ts';

const manifest = readFileSync(new URL('../../../docs/examples/web.yaml', import.meta.url), 'utf8');

/** Applies the README's Deployment, and returns what a pod is told when it asks the Service by name. */
export async function deployAndFetch(node: TestNode): Promise<string> {
  await node.apply(manifest);
  await node.kubectl(['rollout', 'status', 'deployment/web', '--timeout=110s']);
  return eventually('the Service answers', () =>
    node.kubectl(['exec', 'deploy/web', '--', 'timeout', '5', 'wget', '-qO-', 'http://web.default.svc.cluster.local/']),
  );
}

export const greeting = /^hello from web-[\w-]+ \(v1\)$/m;
