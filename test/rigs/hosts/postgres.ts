// PostgreSQL from an image of its own, because a confined pod cannot run the host's programs.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, normalize } from 'node:path';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';

export const postgresImage = 'balsa.local/postgres:17';
const file = (name: string, content: string | Buffer) => ({ name, mode: 0o755, content: Buffer.from(content) });

/** Writes postgres.tar to `directory`. initdb runs on the host, where it is several times faster. */
export async function writePostgresImage(directory: string): Promise<void> {
  const prefix = fetched.postgresql();
  const programs = ['postgres', 'psql', 'pg_ctl', 'pg_isready'].map((name) => join(prefix, 'bin', name));
  const libraries = execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g) ?? [];
  const timeZones = readdirSync(join(prefix, 'share/timezonesets')).map(
    (name) => `${prefix}/share/timezonesets/${name}`,
  );
  sh(
    `unshare --map-user=nobody ${prefix}/bin/initdb --no-sync --no-locale --wal-segsize=1 -U postgres -A trust pgdata
    printf '%s\\n' 'shared_buffers = 8MB' 'min_wal_size = 2MB' "unix_socket_directories = ''" 'jit = off' > pgdata/postgresql.conf
    tar --create --remove-files --file=pgdata.tar pgdata`,
    directory,
  );

  const copied = new Set([...programs, ...libraries, ...timeZones].map(normalize));
  const files = [
    ...[...copied].map((path) => file(path.slice(1), readFileSync(path))),
    file('pgdata.tar', readFileSync(join(directory, 'pgdata.tar'))),
    file('etc/passwd', 'postgres:x:999:999::/:/bin/sh\n'),
    file('bin/busybox', readFileSync(staticBusybox())),
    ...['sh', 'tar', 'cat', 'sleep'].map((name) => ({ name: `bin/${name}`, type: 'symlink', linkname: 'busybox' })),
  ];
  const Env = [`PATH=${prefix}/bin:/bin`, 'PGDATA=/data/pgdata', 'PGHOST=127.0.0.1'];
  // The official image's stop signal. After SIGTERM, PostgreSQL waits for its clients.
  const config = { Env, WorkingDir: '/data', StopSignal: 'SIGINT' };
  const { archive } = await imageArchive([{ name: postgresImage, files, config }]);
  writeFileSync(join(directory, 'postgres.tar'), archive);
}

/** The StatefulSet `db`, with the claim `data-db-0`. Its hook sends a signal from an executed command. */
export const postgresManifest = (node: string): string => `
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      nodeSelector: { kubernetes.io/hostname: ${node} }
      securityContext: { runAsUser: 999, runAsGroup: 999, fsGroup: 999 }
      containers:
        - name: postgres
          image: ${postgresImage}
          command: [sh, -ec, 'test -e pgdata || tar xf /pgdata.tar; exec postgres']
          lifecycle: { preStop: { exec: { command: [sh, -c, kill -INT 1] } } }
          volumeMounts: [{ name: data, mountPath: /data }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
`;
