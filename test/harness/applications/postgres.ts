// PostgreSQL, and its nightly dump. As in the official image, the postmaster is process 1 and stops on SIGINT.
import { type Application, asNobody, type Image, probesOf, type Session, writerName } from './application.ts';
import type { Connection } from './connection.ts';

const prefix = 'usr/lib/postgresql/17';

const image: Image = {
  name: 'postgres',
  files: () => ({
    programs: ['pg_isready', 'pg_dump', 'psql'].map((name) => `${prefix}/bin/${name}`),
    paths: [
      ...['bin/postgres', 'bin/initdb', 'lib/plpgsql.so', 'lib/dict_snowball.so'].map((path) => `${prefix}/${path}`),
      'usr/share/postgresql/17',
      'usr/share/zoneinfo/UTC',
    ],
  }),
  entrypoint: `test $# = 0 || exec "$@"
export PATH=$PATH:/${prefix}/bin PGDATA=/data/pgdata
if ! test -e $PGDATA; then
  rm -rf /data/new
  initdb --no-sync --no-locale -U postgres -A trust /data/new
  echo 'host all all all trust' > /data/new/pg_hba.conf
  echo 'create table writes (id text primary key); create table posts (id text)' | postgres --single -D /data/new postgres
  sync -f /data
  mv /data/new $PGDATA
fi
chmod 700 $PGDATA
exec postgres -c listen_addresses='*' -c unix_socket_directories= -c jit=off -c cluster_name="${writerName}"`,
  stopSignal: 'SIGINT',
  env: ['PGHOST=127.0.0.1'],
};

function withLength(body: string): Buffer {
  const message = Buffer.from(`0000${body}`);
  message.writeUInt32BE(message.length);
  return message;
}

/** Reads up to ReadyForQuery, which follows the commit. Returns the rows, which must have one column. */
async function readRows(connection: Connection): Promise<string[]> {
  const rows: string[] = [];
  for (;;) {
    const head = await connection.read(5);
    const body = await connection.read(head.readUInt32BE(1) - 4);
    const type = head.toString('latin1', 0, 1);
    if (type === 'E') throw new Error(/\0M([^\0]*)/.exec(body.toString())?.[1]);
    if (type === 'D') rows.push(body.toString('utf8', 6));
    if (type === 'Z') return rows;
  }
}

async function open(connection: Connection): Promise<Session> {
  const protocolVersion = '\0\x03\0\0';
  connection.send(withLength(`${protocolVersion}user\0postgres\0\0`));
  await readRows(connection);

  const query = (sql: string) => {
    connection.send('Q', withLength(`${sql}\0`));
    return readRows(connection);
  };
  return {
    async write(id) {
      const [row] = await query(`insert into writes values ('${id}')
        returning current_setting('cluster_name') || ' ' || extract(epoch from now() - pg_postmaster_start_time())`);
      const [writer, uptimeSeconds] = row!.split(' ');
      return { writer, writerStartedAt: Date.now() - Number(uptimeSeconds) * 1000 };
    },
    storedIds: () => query('select id from writes'),
  };
}

/** Its Deployment names no strategy, as many in public repositories do. */
export const postgres: Application = {
  name: 'postgres',
  image,
  kind: 'Deployment',
  storage: 'claim',
  pod: { ...asNobody, container: probesOf({ exec: { command: ['pg_isready', '-h', '127.0.0.1', '-U', 'postgres'] } }) },
  service: { port: 5432, exposedBy: 'node port', open },
};

export const dump: Application = {
  name: 'dump',
  image,
  kind: 'CronJob',
  spec: { schedule: '0 3 * * *', concurrencyPolicy: 'Forbid' },
  storage: 'claim',
  pod: {
    ...asNobody,
    restartPolicy: 'OnFailure',
    container: { args: ['pg_dump', '-h', 'postgres.postgres', '-U', 'postgres', '-f', '/data/dump.sql'] },
  },
};
