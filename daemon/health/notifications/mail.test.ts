import { syncBuiltinESMExports } from 'node:module';
import { createServer } from 'node:net';
import os from 'node:os';
import { mock } from 'node:test';
import t from 'tap';
import { mailServerOf } from '../../config/notify-url.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { sendMail } from './mail.ts';

t.test("mail greets with a full name, in the sender's domain if the host has none", async (t) => {
  const greetings: string[] = [];
  const relay = createServer((socket) => {
    socket.write('220 ready\r\n');
    socket.once('data', (line) => {
      greetings.push(String(line).trim());
      socket.end('421 closing\r\n');
    });
  });
  const port = await listenOnLoopback(relay);
  t.teardown(() => void relay.close());

  const server = mailServerOf(new URL(`smtp://127.0.0.1:${port}?to=me@a.test&starttls=false`));
  for (const name of ['pi', 'localhost.localdomain', 'pi.b.test']) {
    mock.method(os, 'hostname', () => name);
    syncBuiltinESMExports();
    const sent = sendMail(server, { headers: { subject: 'a' }, body: 'b' }, new AbortController().signal);
    await t.rejects(sent, /421/);
  }
  t.strictSame(greetings, ['EHLO balsa.a.test', 'EHLO balsa.a.test', 'EHLO pi.b.test']);
});
