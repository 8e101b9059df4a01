// The MQTT broker Mosquitto on a host port. It has no volume, so only its clients tie it to its node.
// A write is a retained message of QoS 1. The pod publishes its name as the topic `writer`.
import { type Application, probesOf, type Session, writerName } from './application.ts';
import type { Connection } from './connection.ts';

const port = 1883;
const types = { connect: 0x10, publish: 0x30, puback: 0x40, subscribe: 0x80, pingreq: 0xc0, pingresp: 0xd0 };
const packetId = '\0\x01';

const entrypoint = `until mosquitto_pub -h 127.0.0.1 -r -t writer -m "${writerName}"; do sleep 0.2; done &
exec mosquitto -c /config/mosquitto.conf`;

// All strings and packets here are shorter than 128 bytes, so one byte holds their length.
const withLength = (text: string): string => `\0${String.fromCharCode(text.length)}${text}`;
const packet = (header: number, body = ''): Buffer =>
  Buffer.concat([Buffer.of(header, body.length), Buffer.from(body, 'latin1')]);

/** Reads up to a packet of the type `last`. Returns the payloads of the messages. */
async function readUntil(connection: Connection, last: number): Promise<string[]> {
  const payloads: string[] = [];
  for (;;) {
    const [header, length] = await connection.read(2);
    const body = await connection.read(length!);
    const type = header! & 0xf0;
    if (type === types.publish) payloads.push(body.toString('utf8', 2 + body.readUInt16BE()));
    if (type === last) return payloads;
  }
}

async function open(connection: Connection): Promise<Session> {
  const subscribe = (topic: string) => packet(types.subscribe | 2, `${packetId}${withLength(topic)}\0`);
  // Version 3.1.1, a clean session, and a keep-alive of 512 s.
  connection.send(packet(types.connect, `${withLength('MQTT')}\x04\x02\x02\0${withLength('')}`), subscribe('writer'));
  const [writer] = await readUntil(connection, types.publish);

  return {
    async write(id) {
      const retainedWithQos1 = 3;
      connection.send(packet(types.publish | retainedWithQos1, `${withLength(`writes/${id}`)}${packetId}${id}`));
      await readUntil(connection, types.puback);
      return { writer };
    },
    storedIds() {
      connection.send(subscribe('writes/#'), packet(types.pingreq));
      return readUntil(connection, types.pingresp);
    },
  };
}

/** Its Deployment has the default strategy, so nothing but its host port says that it must not run twice. */
export const mosquitto: Application = {
  name: 'mosquitto',
  image: {
    name: 'mosquitto',
    files: () => ({ programs: ['usr/sbin/mosquitto', 'usr/bin/mosquitto_pub'] }),
    entrypoint,
  },
  kind: 'Deployment',
  storage: 'memory',
  config: { 'mosquitto.conf': `listener ${port}\nallow_anonymous true\nmax_queued_messages 0\n` },
  pod: { container: { ports: [{ containerPort: port, hostPort: port }], ...probesOf({ tcpSocket: { port } }) } },
  service: { port, exposedBy: 'host port', open },
};
