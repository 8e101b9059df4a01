/** k3s's port 6443, as a program: serves /static/, and passes the administrator's other requests to kube-apiserver. It logs writes. */
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createSecureServer } from 'node:http2';
import { request } from 'node:https';
import { join, normalize } from 'node:path';
import { json } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { readKubeconfig } from '../../../../daemon/client/kubeconfig.ts';
import { apiserverPort, directKubeconfig, staticDir, supervisorPort, tlsDir } from './layout.ts';

const { ca, cert, key, server } = readKubeconfig(directKubeconfig);
const serving = {
  cert: readFileSync(`${tlsDir}/serving-kube-apiserver.crt`),
  key: readFileSync(`${tlsDir}/serving-kube-apiserver.key`),
};

const endToEnd = (headers: object) =>
  Object.fromEntries(
    Object.entries(headers).filter(([name]) => !/^(:|connection|keep-alive|transfer-encoding)/.test(name)),
  );

const options = { ...serving, ca, requestCert: true, rejectUnauthorized: false, allowHTTP1: true };
createSecureServer(options, (incoming, response) => {
  const { url = '/', method, headers } = incoming;
  if (method !== 'GET') console.log(method, url);
  if (url.startsWith('/static/')) {
    readFile(join(staticDir, normalize(decodeURIComponent(url.slice('/static'.length))))).then(
      (content) => response.end(content),
      () => response.writeHead(404).end('404 page not found\n'),
    );
    return;
  }
  const identity = (incoming.socket as TLSSocket).authorized ? { cert, key } : {};
  const target = { host: new URL(server).hostname, port: apiserverPort, servername: 'localhost', ca, ...identity };
  const outgoing = request(
    {
      ...target,
      method,
      path: url,
      headers: {
        ...endToEnd(headers),
        ...(method === 'DELETE' && !headers['content-length'] && { 'transfer-encoding': 'chunked' }),
      },
    },
    async (answer) => {
      if (/^\/version\b/.test(url) && answer.statusCode === 200) {
        const version = (await json(answer)) as { gitVersion: string };
        response.setHeader('content-type', 'application/json');
        response.end(JSON.stringify({ ...version, gitVersion: `${version.gitVersion}+k3s1` }));
      } else answer.pipe(response.writeHead(answer.statusCode ?? 502, endToEnd(answer.headers)));
    },
  );
  incoming.pipe(outgoing).on('error', (error) => response.destroy(error));
}).listen(supervisorPort);
