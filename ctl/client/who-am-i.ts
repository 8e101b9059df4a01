import type { ControlClient } from './services.ts';

/** Returns the name under which the server knows the caller. */
export async function whoAmI(client: ControlClient): Promise<string> {
  const apiVersion = 'authentication.k8s.io/v1';
  const body = Buffer.from(JSON.stringify({ apiVersion, kind: 'SelfSubjectReview' }));
  const request = { path: `/apis/${apiVersion}/selfsubjectreviews`, replace: false, body };
  const review = await client.write(request);
  return JSON.parse(review.body.toString()).status.userInfo.username;
}
