// Redis with a log that it syncs before each answer, and memcached.
import { type Application, asNobody, probesOf, type Session, writerName } from './application.ts';
import type { Connection } from './connection.ts';

async function openRedis(connection: Connection): Promise<Session> {
  /** Reads a reply whose strings have no line break. */
  async function readReply(): Promise<string[]> {
    const line = await connection.readLine();
    if (line.startsWith('-')) throw new Error(line);
    if (line.startsWith('$')) return [await connection.readLine()];
    if (!line.startsWith('*')) return [line.slice(1)];

    const items: string[] = [];
    while (items.length < Number(line.slice(1))) items.push(...(await readReply()));
    return items;
  }
  const ask = (command: string) => {
    connection.send(`${command}\r\n`);
    return readReply();
  };

  const [, writer] = await ask('config get syslog-ident');
  return {
    async write(id) {
      await ask(`sadd writes ${id}`);
      return { writer };
    },
    storedIds: () => ask('smembers writes'),
  };
}

export const redis: Application = {
  name: 'redis',
  image: {
    name: 'redis',
    files: () => ({ programs: ['usr/bin/redis-server', 'usr/bin/redis-cli'] }),
    entrypoint: `exec redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no \\
      --syslog-ident "${writerName}"`,
  },
  kind: 'StatefulSet',
  storage: 'claim',
  pod: { ...asNobody, container: probesOf({ exec: { command: ['redis-cli', 'ping'] } }) },
  service: { port: 6379, exposedBy: 'node port', open: openRedis },
};

export const memcached: Application = {
  name: 'memcached',
  image: { name: 'memcached', files: () => ({ programs: ['usr/bin/memcached'] }), entrypoint: 'exec memcached' },
  kind: 'Deployment',
  pod: { ...asNobody, container: probesOf({ tcpSocket: { port: 11_211 } }) },
  service: {
    port: 11_211,
    exposedBy: 'node port',
    open: async (connection) => ({
      async write(id) {
        connection.send(`set last 0 0 ${id.length}\r\n${id}\r\n`);
        const answer = await connection.readLine();
        if (answer !== 'STORED') throw new Error(answer);
        return {};
      },
    }),
  },
};
