// PostgreSQL on a local claim. As in the official image, the postmaster is process 1 and stops on SIGINT.
import { postgresImage } from '../../hosts/postgres.ts';
import type { Connection } from './connection.ts';
import { type Program, probesOf } from './program.ts';

const script = `if ! test -e pgdata; then
  tar xf /pgdata.tar
  echo 'host all all all trust' > pgdata/pg_hba.conf
  echo 'create table writes (id text primary key, writer text)' | postgres --single postgres
fi
exec postgres -c listen_addresses='*' -c cluster_name="$HOSTNAME"`;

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

export const postgres: Program = {
  name: 'postgres',
  storage: 'local claim',
  port: 5432,
  exposedBy: 'node port',
  pauseMs: 400,
  pod: {
    image: postgresImage,
    securityContext: { runAsUser: 999, runAsGroup: 999 },
    container: { command: ['sh', '-ec', script], ...probesOf({ exec: { command: ['pg_isready'] } }) },
  },
  async open(connection) {
    const protocolVersion = '\0\x03\0\0';
    connection.send(withLength(`${protocolVersion}user\0postgres\0\0`));
    await readRows(connection);

    const query = (sql: string) => {
      connection.send('Q', withLength(`${sql}\0`));
      return readRows(connection);
    };
    return {
      async write(id) {
        const [row] = await query(`insert into writes values ('${id}', current_setting('cluster_name'))
          returning writer || ' ' || extract(epoch from pg_postmaster_start_time())`);
        const [writer, startSeconds] = row!.split(' ');
        return { writer: writer!, writerStartedAt: Number(startSeconds) * 1000 };
      },
      storedIds: () => query('select id from writes'),
    };
  },
};
