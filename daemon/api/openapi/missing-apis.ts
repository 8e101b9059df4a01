// kubectl and helm refuse an object of an API that is not served without sending it. Their only request about it is for the OpenAPI
// document of its group version, if the index lists one. So their index lists Traefik's, and the empty document comes with a warning.
import { missingApiAdvice } from '../../apimachinery/balsa/traefik.ts';
import { type OpenApiDocument, smallDocument } from './openapi.ts';

/** Other clients may read every document. */
export const getsAdvice = (userAgent = ''): boolean => /^(kubectl|helm)\b/i.test(userAgent);

export async function withMissingApis(index: OpenApiDocument): Promise<OpenApiDocument> {
  const missing = [...missingApiAdvice.keys()].map((version) => [
    `apis/${version}`,
    { serverRelativeURL: `/openapi/v3/apis/${version}` },
  ]);
  return smallDocument({ paths: { ...Object.fromEntries(missing), ...JSON.parse(String(await index.body())).paths } });
}

/** `name`: such as `apis/traefik.io/v1alpha1`. */
export const adviceFor = (name: string): string | undefined => missingApiAdvice.get(name.replace(/^apis\//, ''));

export const emptyDocument = JSON.stringify({
  openapi: '3.0.0',
  info: { title: 'Kubernetes', version: 'v0' },
  paths: {},
});
