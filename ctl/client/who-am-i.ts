import type { SelfSubjectReview } from '../../daemon/apimachinery/types/authentication-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from './api-client.ts';
import type { ControlClient } from './services.ts';

/** Returns the name under which the server knows the caller. */
export async function whoAmI(client: ControlClient): Promise<string> {
  const review = { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview', metadata: {} };
  const { status } = await apiOf(client).create<SelfSubjectReview>(resources.selfsubjectreviews, review);
  return status?.userInfo?.username ?? '';
}
