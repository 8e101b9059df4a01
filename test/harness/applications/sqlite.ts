// An application with SQLite on an NFS claim. Each connection gets SQLite's own shell. Like a monitor or a media
// server, the application also writes by itself, and it notes each of those commits in a file beside the database.
import { readdirSync, readFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { type Application, probesOf, type Session, writerName } from './application.ts';
import type { Connection } from './connection.ts';
import type { Write } from './writes.ts';

const port = 8080;

// Several shells of one pod write at once. Without a busy timeout, each would end at the first lock of another.
const entrypoint = `trap exit TERM
writer=${writerName}
set -- sqlite3 -bail -cmd '.timeout 600000' -cmd ".parameter set @pod \\"'$writer'\\"" /data/app.db
"$@" 'create table if not exists writes (id text primary key, writer text)'
nc -ll -p ${port} -e "$@" &
while true; do
  read -r began _ < /proc/uptime
  if "$@" "insert into writes values ('$writer@$began', @pod)"; then
    read -r ended _ < /proc/uptime
    echo "$writer $began $ended" >> "/data/$HOSTNAME.log"
  fi
  sleep 2
done &
wait`;

function ownWrites(directory: string): Write[] {
  const bootedAt = Date.now() - uptime() * 1000;
  const logs = readdirSync(directory).filter((name) => name.endsWith('.log'));
  const text = logs.map((name) => readFileSync(join(directory, name), 'utf8')).join('');
  return [...text.matchAll(/^(\S+) (\S+) (\S+)\n/gm)].map(([, writer, began, ended]) => ({
    id: `${writer}@${began}`,
    writer: writer!,
    sentAt: bootedAt + Number(began) * 1000,
    acknowledgedAt: bootedAt + Number(ended) * 1000,
  }));
}

async function open(connection: Connection): Promise<Session> {
  /** The shell ends at an error, so it prints a result only if all statements before it have been committed. */
  async function ask(statements: string, expression: string): Promise<string> {
    connection.send(`${statements}\nselect 'result ' || ${expression};\n`);
    const line = await connection.readLine();
    if (!line.startsWith('result ')) throw new Error(line);
    return line.slice('result '.length);
  }

  const writer = await ask('', '@pod');
  return {
    write: async (id) => ({ writer: await ask(`insert into writes values ('${id}', '${writer}');`, '@pod') }),
    async storedIds() {
      const damage = await ask('', '(select * from pragma_integrity_check)');
      if (damage !== 'ok') throw new Error(`the database is damaged: ${damage}`);
      return (await ask('', '(select group_concat(id) from writes)')).split(',');
    },
  };
}

/** Its Deployment has the default strategy, as many in public repositories do. */
export const sqlite: Application = {
  name: 'sqlite',
  image: { name: 'sqlite', files: () => ({ programs: ['usr/bin/sqlite3'] }), entrypoint },
  kind: 'Deployment',
  storage: 'NFS claim',
  pod: { container: probesOf({ tcpSocket: { port } }) },
  service: { port, exposedBy: 'node port', open },
  ownWrites,
};
