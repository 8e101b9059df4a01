/** An admission webhook that allows everything. Its argument has the certificate and the key. */
import { createServer } from 'node:https';
import { json } from 'node:stream/consumers';

createServer(JSON.parse(process.argv[2]), (request, response) => {
  json(request).then(
    ({ apiVersion, kind, request: { uid } }) => {
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify({ apiVersion, kind, response: { uid, allowed: true } }));
    },
    () => response.destroy(),
  );
}).listen(443, () => console.log('listening'));
