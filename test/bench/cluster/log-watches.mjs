// Preloaded into a real agent: appends the path and the Accept header of each watch to a file, as an audit log has no headers.
import { appendFileSync } from 'node:fs';
import http2 from 'node:http2';
import { syncBuiltinESMExports } from 'node:module';

const file = new URL(import.meta.url).searchParams.get('file') ?? '';
const { connect } = http2;

/** @param {Parameters<typeof connect>} args */
function loggingConnect(...args) {
  const session = connect(...args);
  const request = session.request.bind(session);
  session.request = (headers = {}, options = undefined) => {
    const [path, accept] = [String(headers[':path']), headers['accept']];
    if (path.includes('watch=true')) appendFileSync(file, `${JSON.stringify({ path, accept })}\n`);
    return request(headers, options);
  };
  return session;
}

Object.assign(http2, { connect: loggingConnect });
syncBuiltinESMExports();
