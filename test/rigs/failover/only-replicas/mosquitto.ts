// The MQTT broker Mosquitto on a host port. It has no volume, so only its clients tie it to its node.
// A write is a retained message of QoS 1. The pod publishes its name as the topic `writer`.
import type { Connection } from './connection.ts';
import { debianImage } from './images.ts';
import { type Program, probesOf } from './program.ts';

const port = 1883;
const types = { connect: 0x10, publish: 0x30, puback: 0x40, subscribe: 0x80, pingreq: 0xc0, pingresp: 0xd0 };
const packetId = '\0\x01';

const script = `printf 'listener ${port}\\nallow_anonymous true\\n' > /tmp/mosquitto.conf
until mosquitto_pub -h 127.0.0.1 -r -t writer -m "$HOSTNAME"; do sleep 0.2; done &
exec mosquitto -c /tmp/mosquitto.conf`;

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

export const mosquitto: Program = {
  name: 'mosquitto',
  storage: 'memory',
  port,
  exposedBy: 'host port',
  pauseMs: 1000,
  pod: {
    image: debianImage,
    container: {
      command: ['sh', '-c', script],
      ports: [{ containerPort: port, hostPort: port }],
      ...probesOf({ tcpSocket: { port } }),
    },
  },
  async open(connection) {
    const subscribe = (topic: string) => packet(types.subscribe | 2, `${packetId}${withLength(topic)}\0`);
    // Version 3.1.1, a clean session, and a keep-alive of 512 s, which outlasts every fault.
    connection.send(packet(types.connect, `${withLength('MQTT')}\x04\x02\x02\0${withLength('')}`), subscribe('writer'));
    const [writer] = await readUntil(connection, types.publish);

    return {
      async write(id) {
        const retainedWithQos1 = 3;
        connection.send(packet(types.publish | retainedWithQos1, `${withLength(`writes/${id}`)}${packetId}${id}`));
        await readUntil(connection, types.puback);
        return { writer: writer! };
      },
      storedIds() {
        connection.send(subscribe('writes/#'), packet(types.pingreq));
        return readUntil(connection, types.pingresp);
      },
    };
  },
};
