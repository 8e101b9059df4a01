// Three web applications on nginx, and Traefik.
import { join } from 'node:path';
import { fetched } from '../fetched-programs.ts';
import { type Application, asNobody, type Image, probesOf, recreate, type Service, writerName } from './application.ts';
import type { Connection } from './connection.ts';

export const hostNameOf = (application: string): string => `${application}.home.test`;

/** Makes the connection's only request, and returns the body of its answer. */
export async function request(connection: Connection, application: string, line: string): Promise<string> {
  connection.send(`${line} HTTP/1.0\r\nHost: ${hostNameOf(application)}\r\nContent-Length: 0\r\n\r\n`);
  const answer = await connection.readToEnd();
  if (!/^HTTP\S+ 200/.test(answer)) throw new Error(answer.split('\r\n')[0] || 'closed by the server');
  return answer.slice(answer.indexOf('\r\n\r\n') + 4);
}

/** The service of an application that only answers `path`. */
export const readOnly = (name: string, path: string, port: number, exposedBy: Service['exposedBy']): Service => ({
  port,
  exposedBy,
  open: async (connection) => ({ write: () => request(connection, name, `GET ${path}`).then(() => ({})) }),
});

const port = 8080;
const extension = 'usr/lib/php/20240924/pgsql.so';

const image: Image = {
  name: 'nginx-php',
  files: () => ({ programs: ['usr/sbin/nginx', 'usr/sbin/php-fpm8.4'], paths: [extension, 'usr/share/zoneinfo/UTC'] }),
  entrypoint: `export WRITER="${writerName}"; exec "$@"`,
  stopSignal: 'SIGQUIT',
};

const nginxConf = (location: string): string => `daemon off; pid /tmp/nginx.pid; events {}
http {
${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `  ${name}_temp_path /tmp/${name};`).join('\n')}
  server { listen ${port}; access_log /dev/stdout; location = /healthz { return 200; } location / { ${location} } }
}
`;
const nginx = {
  name: 'nginx',
  args: ['nginx', '-e', 'stderr', '-c', '/config/nginx.conf'],
  ...probesOf({ httpGet: { port, path: '/healthz' } }),
};

/** `script` stores the ID `$id` if there is one, and otherwise prints all IDs. */
function phpApplication(name: string, exposedBy: Service['exposedBy'], script: string, hasOneWriter: boolean) {
  const toPhp = `fastcgi_pass 127.0.0.1:9000; fastcgi_param SCRIPT_FILENAME /config/index.php;
    fastcgi_param REQUEST_METHOD $request_method; fastcgi_param QUERY_STRING $query_string;`;
  const php = {
    name: 'php',
    args: ['php-fpm8.4', '-F', '-n', '-y', '/config/fpm.conf', '-d', `extension=/${extension}`],
    ...probesOf({ tcpSocket: { port: 9000 } }),
  };

  /** The last line of a whole answer names the writer. */
  async function ask(connection: Connection, line: string) {
    const body = await request(connection, name, line);
    const [, ids, writer] = /^(.*)\nby (\S+)\n$/s.exec(body) ?? [];
    if (ids === undefined) throw new Error(`an incomplete answer: ${body.slice(-200)}`);
    return { ids: ids.split('\n'), writer };
  }

  return {
    name,
    image,
    kind: 'Deployment',
    config: {
      'nginx.conf': nginxConf(toPhp),
      'fpm.conf': `[global]\nerror_log = /proc/self/fd/2\n[www]\nlisten = 9000\npm = static\npm.max_children = 3
clear_env = no\nphp_flag[display_errors] = off\nphp_flag[log_errors] = on\n`,
      'index.php': `<?php
set_error_handler(fn ($_, $message) => throw new Exception($message));
$id = $_GET['id'] ?? null;
${script}
echo "\\nby ", getenv('WRITER'), "\\n";`,
    },
    pod: { ...asNobody, containers: [nginx, php] },
    service: {
      port,
      exposedBy,
      open: async (connection) => ({
        async write(id) {
          const { writer } = await ask(connection, `POST /?id=${id}`);
          return hasOneWriter ? { writer } : {};
        },
        storedIds: async () => (await ask(connection, 'GET /')).ids,
      }),
    },
  } satisfies Application;
}

const inFile = `$file = fopen('/data/pages', 'a+');
if (!$id) { rewind($file); fpassthru($file); }
elseif (!fwrite($file, "\\n$id\\n") || !fsync($file)) throw new Exception('not stored');`;

export const wiki: Application = {
  ...phpApplication('wiki', 'Ingress', inFile, true),
  spec: recreate,
  storage: 'claim',
};

const inPostgres = `$db = pg_connect('host=postgres.postgres user=postgres connect_timeout=4');
if ($id) pg_query_params($db, 'insert into posts values ($1)', [$id]);
else echo implode("\\n", pg_fetch_all_columns(pg_query($db, 'select id from posts')));`;

/** It finds its database by DNS, for each request. */
export const blog: Application = {
  ...phpApplication('blog', 'Traefik', inPostgres, false),
  spec: { replicas: 2 },
  needs: ['postgres'],
};

export const homepage: Application = {
  name: 'homepage',
  image,
  kind: 'Deployment',
  config: { 'nginx.conf': nginxConf('root /config;'), 'index.html': 'Home' },
  pod: { ...asNobody, containers: [nginx] },
  service: readOnly('homepage', '/index.html', port, 'Ingress'),
};

export const traefikNodePort = 30_443;
const rbac = 'rbac.authorization.k8s.io';
const metadata = { name: 'traefik' };

/** Lets an application's pods read what `rules` name, in the whole cluster. */
export const readerRole = (name: string, rules: Record<string, string[]>): object[] => [
  {
    apiVersion: `${rbac}/v1`,
    kind: 'ClusterRole',
    metadata: { name },
    rules: Object.entries(rules).map(([group, resources]) => ({
      apiGroups: [group],
      resources,
      verbs: ['get', 'list', 'watch'],
    })),
  },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'ClusterRoleBinding',
    metadata: { name },
    roleRef: { apiGroup: rbac, kind: 'ClusterRole', name },
    subjects: [{ kind: 'ServiceAccount', namespace: name, name: 'default' }],
  },
];

export const traefik: Application = {
  name: 'traefik',
  image: {
    name: 'traefik',
    files: () => ({ programs: [join(fetched.traefik(), 'bin/traefik')] }),
    entrypoint: `exec traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --ping \\
      --entryPoints.websecure.address=:8443 --entryPoints.websecure.http.tls --providers.kubernetesIngress`,
  },
  kind: 'Deployment',
  // The probes of its chart.
  pod: {
    ...asNobody,
    container: {
      readinessProbe: {
        httpGet: { port, path: '/ping' },
        initialDelaySeconds: 2,
        timeoutSeconds: 2,
        failureThreshold: 1,
      },
      livenessProbe: { httpGet: { port, path: '/ping' }, initialDelaySeconds: 2, timeoutSeconds: 2 },
    },
  },
  moreObjects: [
    ...readerRole('traefik', {
      '': ['nodes', 'services', 'secrets'],
      'discovery.k8s.io': ['endpointslices'],
      'networking.k8s.io': ['ingresses', 'ingressclasses'],
    }),
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'IngressClass',
      metadata,
      spec: { controller: 'traefik.io/ingress-controller' },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { ...metadata, namespace: 'traefik' },
      spec: { type: 'NodePort', selector: { app: 'traefik' }, ports: [{ port: 8443, nodePort: traefikNodePort }] },
    },
  ],
};
