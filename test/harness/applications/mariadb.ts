import { type Application, asNobody, probesOf, type Session, writerName } from './application.ts';
import type { Connection } from './connection.ts';

const entrypoint = `if ! test -e /data/mysql; then
  rm -rf /data/new
  mariadb-install-db --basedir=/usr --datadir=/data/new --skip-name-resolve --skip-test-db --force
  sync -f /data
  mv /data/new /data/mysql
fi
exec /usr/sbin/mariadbd --datadir=/data/mysql --socket=/tmp/socket --pid-file=/tmp/pid --init-file=/config/init.sql \\
  --skip-ssl --skip-name-resolve --report-host="${writerName}"`;

const setUp = `create user if not exists app;
create database if not exists app;
create table if not exists app.writes (id int primary key);
grant all on app.* to app;
`;

function packet(sequence: number, body: string): Buffer {
  const message = Buffer.from(`0000${body}`, 'latin1');
  message.writeUInt32LE(body.length + (sequence << 24));
  return message;
}

async function readPacket(connection: Connection): Promise<Buffer> {
  const body = await connection.read((await connection.read(4)).readUIntLE(0, 3));
  if (body[0] === 0xff) throw new Error(body.toString('utf8', 3));
  return body;
}

/** Returns the rows up to the next EOF packet. They must have one column, shorter than 251 bytes. */
async function readRows(connection: Connection): Promise<string[]> {
  const rows: string[] = [];
  for (let row = await readPacket(connection); row[0] !== 0xfe; row = await readPacket(connection))
    rows.push(row.toString('utf8', 1));
  return rows;
}

async function open(connection: Connection): Promise<Session> {
  await readPacket(connection);
  // Protocol 4.1, packets of up to 16 MiB, UTF-8, and no password.
  connection.send(packet(1, `\x01\x82\0\0\0\0\0\x01\x21${'\0'.repeat(23)}app\0\0`));
  await readPacket(connection);

  async function query(sql: string): Promise<string[]> {
    connection.send(packet(0, `\x03${sql}`));
    const [columnCount] = await readPacket(connection);
    if (columnCount === 0) return [];
    await readRows(connection);
    return readRows(connection);
  }

  const [writer] = await query('select @@report_host');
  return {
    async write(id) {
      await query(`insert into app.writes values (${id})`);
      return { writer };
    },
    storedIds: () => query('select id from app.writes'),
  };
}

/** Its Deployment names no strategy, as many in public repositories do. */
export const mariadb: Application = {
  name: 'mariadb',
  image: {
    name: 'mariadb',
    files: () => ({
      programs: ['usr/bin/mariadb-admin', 'usr/bin/mariadb-install-db', 'usr/bin/my_print_defaults'],
      paths: ['usr/sbin/mariadbd', 'usr/share/mariadb'],
    }),
    entrypoint,
  },
  kind: 'Deployment',
  storage: 'claim',
  config: { 'init.sql': setUp },
  pod: {
    ...asNobody,
    container: probesOf({
      exec: { command: ['mariadb-admin', '--skip-ssl', '--host=127.0.0.1', '--user=app', 'ping'] },
    }),
  },
  service: { port: 3306, exposedBy: 'node port', open },
};
