import type { PathHandler } from '../filters/handler-chain.ts';
import { adviceFor, emptyDocument, getsAdvice, withMissingApis } from '../openapi/missing-apis.ts';
import { type OpenApi, type OpenApiDocument, openApiV2Protobuf, openApiV2ProtobufAsked } from '../openapi/openapi.ts';
import type { Exchange } from './exchange.ts';
import { commonHeaders, sendBytes, sendShared } from './response.ts';

/** Clients keep a document under its hash: one asked for by its present hash never changes. */
const foreverHeaders = { 'Cache-Control': 'public, immutable', Expires: new Date(Date.UTC(2100, 0)).toUTCString() };

async function send(
  exchange: Exchange,
  document: OpenApiDocument,
  contentType: string,
  hash: string | null,
): Promise<void> {
  const headers = { ...commonHeaders(exchange), ETag: document.etag, Vary: 'Accept' };
  if (hash !== null && `"${hash}"` === document.etag) Object.assign(headers, foreverHeaders);
  if (exchange.headers['if-none-match'] === document.etag) {
    sendBytes(exchange, 304, headers, contentType, '');
    return;
  }
  await sendShared(exchange, headers, contentType, await document.body());
}

/** Serves `/openapi/v2` (JSON, or the protobuf form that old kubectls ask for) and `/openapi/v3`. */
export function createOpenApiHandler(openApi: OpenApi): PathHandler {
  return async ({ exchange, info }) => {
    const path = info.path.endsWith('/') ? info.path.slice(0, -1) : info.path;
    if (path === '/openapi/v2') {
      const accept = exchange.headers.accept ?? '';
      const protobuf = accept.includes(openApiV2ProtobufAsked) || accept.includes(openApiV2Protobuf);
      if (!protobuf && !/^$|\*\/\*|application\/(json|\*)/.test(accept))
        exchange.respond(406, commonHeaders(exchange), '');
      else
        await send(
          exchange,
          await openApi.v2(protobuf ? 'protobuf' : 'json'),
          protobuf ? openApiV2Protobuf : 'application/json',
          null,
        );
      return true;
    }
    const name = path.slice('/openapi/v3/'.length);
    const isAdvised = getsAdvice(exchange.headers['user-agent']);
    const index = (): Promise<OpenApiDocument> =>
      isAdvised ? openApi.v3Index().then(withMissingApis) : openApi.v3Index();
    const document = await (path === '/openapi/v3' ? index() : openApi.v3(name));
    const advice = document === undefined && isAdvised ? adviceFor(name) : undefined;
    if (advice !== undefined) {
      const headers = { ...commonHeaders(exchange, [advice]), 'Cache-Control': 'no-store' };
      sendBytes(exchange, 200, headers, 'application/json', emptyDocument);
    } else if (document === undefined) exchange.respond(404, commonHeaders(exchange), '');
    else await send(exchange, document, 'application/json', info.query.get('hash'));
    return true;
  };
}
