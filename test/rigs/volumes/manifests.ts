import { existsSync } from 'node:fs';
import { fetched } from '../../harness/fetched-programs.ts';

const prefix = fetched.postgresql();
export const postgresProgram = (name: string): string => `${prefix}/bin/${name}`;

// The programs and the C library come from the host, in place of an image.
const hostPaths = [prefix, '/lib', '/lib64'].filter((path) => existsSync(path));
const container = {
  image: 'balsa.local/demo:v1',
  env: [{ name: 'PGDATA', value: '/data/pgdata' }],
  volumeMounts: [
    { name: 'data', mountPath: '/data' },
    { name: 'users', mountPath: '/etc/passwd', subPath: 'passwd' },
    ...hostPaths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
  ],
};

const initdb = {
  ...container,
  name: 'initdb',
  // It takes more memory than the server's limit.
  command: [
    'sh',
    '-ec',
    `dd if=/dev/zero of=/dev/null bs=200M count=1
    test -e $PGDATA/PG_VERSION || ${postgresProgram('initdb')} --no-sync --no-locale --data-checksums --wal-segsize=1 \\
      $(test ! -d /wal || echo --waldir=/wal/pg_wal)`,
  ],
  resources: { limits: { memory: '512Mi' } },
};

const settings = ['unix_socket_directories=', 'shared_buffers=16MB', 'log_checkpoints=off'];
const postgres = {
  ...container,
  name: 'postgres',
  command: [postgresProgram('postgres'), ...settings.flatMap((setting) => ['-c', setting])],
  // The official image's stop signal. After SIGTERM, PostgreSQL waits for its clients.
  lifecycle: { preStop: { exec: { command: ['sh', '-c', 'kill -INT 1'] } } },
  resources: { limits: { memory: '160Mi' } },
};

/**
 * A real PostgreSQL as charts run it: a StatefulSet, not as root, and with an fsGroup. Its claim is `data-<name>-0`,
 * and with `hasWalClaim` it also has `wal-<name>-0`.
 */
export function postgresObjects(name: string, storageClassName?: string, hasWalClaim = false): object[] {
  const volumeMounts = [...container.volumeMounts, ...(hasWalClaim ? [{ name: 'wal', mountPath: '/wal' }] : [])];
  const labels = { app: name };
  const pod = {
    securityContext: { runAsUser: 999, runAsGroup: 999, fsGroup: 999 },
    initContainers: [{ ...initdb, volumeMounts }],
    containers: [{ ...postgres, volumeMounts }],
    volumes: [
      { name: 'users', configMap: { name: 'users' } },
      ...hostPaths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
    ],
  };
  const resources = { requests: { storage: '200Mi' } };
  const claim = { metadata: { name: 'data' }, spec: { storageClassName, accessModes: ['ReadWriteOnce'], resources } };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: pod },
    volumeClaimTemplates: hasWalClaim ? [claim, { ...claim, metadata: { name: 'wal' } }] : [claim],
  };
  const data = { passwd: 'postgres:x:999:999::/:/bin/sh\n' };
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'users' }, data },
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name }, spec },
  ];
}
