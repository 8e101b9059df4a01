import { readFileSync } from 'node:fs';
import t from 'tap';
import { loadConfig } from './config.ts';
import { tcpPortsToOpen } from './open-ports.ts';

t.test("a node's options decide which ports it needs", async (t) => {
  t.strictSame(tcpPortsToOpen(['agent']), [80, 443, 10250, 10256]);
  const config = loadConfig(
    {},
    { BALSA_INGRESS_HTTP_PORT: '0', BALSA_INGRESS_HTTPS_PORT: '8443', BALSA_DISABLE: 'proxy' },
  );
  t.strictSame(tcpPortsToOpen(['agent'], config), [8443, 10250]);
});

t.test("the guide's recipes open the ports of the table", async (t) => {
  const guide = readFileSync('docs/guide/networking.md', 'utf8');
  const ports = tcpPortsToOpen(['server', 'agent']).join();
  t.ok(guide.includes(`ufw allow ${ports}/tcp`), 'ufw');
  t.ok(guide.includes(`--add-port={${ports}}/tcp`), 'firewalld');
});
