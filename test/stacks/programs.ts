import { shippedStack } from '../../scripts/test/shipped-stack.ts';

/** Returns a PATH with the archive's containerd 2, runc and HAProxy 3, for a process on the host's Node.js. */
export async function shippedPrograms(): Promise<NodeJS.ProcessEnv> {
  const { PATH, BALSA_ORIGINAL_NODE } = await shippedStack();
  return { PATH, BALSA_ORIGINAL_NODE };
}
