// An application with SQLite on an NFS claim. Each connection gets SQLite's own shell. Like a monitor or a media
// server, the application also writes by itself, and it notes each of those commits in a file beside the database.
import { readdirSync, readFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { debianImage } from './images.ts';
import type { Write } from './judge.ts';
import { type Program, probesOf } from './program.ts';

const port = 8080;

// Several shells of one pod write at once. Without a busy timeout, each would end at the first lock of another.
const script = `trap exit TERM
set -- sqlite3 -bail -cmd '.timeout 600000' -cmd ".parameter set @pod \\"'$HOSTNAME'\\"" /data/app.db
"$@" 'create table if not exists writes (id text primary key, writer text)'
nc -ll -p ${port} -e "$@" &
while true; do
  read -r began _ < /proc/uptime
  if "$@" "insert into writes values ('$HOSTNAME@$began', @pod)"; then
    read -r ended _ < /proc/uptime
    echo "$HOSTNAME $began $ended" >> "/data/$HOSTNAME.log"
  fi
  sleep 0.5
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

export const sqlite: Program = {
  name: 'sqlite',
  storage: 'NFS claim',
  port,
  exposedBy: 'node port',
  pauseMs: 1500,
  pod: { image: debianImage, container: { command: ['sh', '-c', script], ...probesOf({ tcpSocket: { port } }) } },
  async open(connection) {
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
  },
  ownWrites,
};
