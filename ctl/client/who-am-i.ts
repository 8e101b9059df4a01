import { Metadata } from '@grpc/grpc-js';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';

/** Returns the name under which the server knows the caller. */
export async function whoAmI(client: ControlClient, metadata = new Metadata()): Promise<string> {
  const apiVersion = 'authentication.k8s.io/v1';
  const body = Buffer.from(JSON.stringify({ apiVersion, kind: 'SelfSubjectReview' }));
  const request = { path: `/apis/${apiVersion}/selfsubjectreviews`, replace: false, body };
  const review = await new Promise<Buffer>((resolve, reject) =>
    client.write(request, metadata, (error, reply) => (error ? reject(error) : resolve(reply.body))),
  );
  return JSON.parse(review.toString()).status.userInfo.username;
}
