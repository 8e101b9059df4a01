// The arm64 archive, installed by install.sh on an emulated arm64 machine with Debian 12's kernel, systemd and cgroup v2.
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { runOnArm64Machine } from '../harness/machines/arm64-machine.ts';
import { buildArchive } from './build-archive.ts';

const timeout = 60 * 60_000;
t.setTimeout(timeout);

const manifest = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers: [{ name: web, image: 'balsa.local/demo:v1', ports: [{ containerPort: 8080, hostPort: 8081 }] }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { clusterIP: 10.96.0.80, selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
`;

const script = (archive: string) => `
trap '[ $? = 0 ] || { journalctl -u balsad -n 30 -o cat --no-pager; balsactl events; }' EXIT
ask() {
  for attempt in $(seq 100); do
    if answer=$(timeout 10 busybox wget -qO- "http://$2" 2>/dev/null); then echo "$1: $answer"; return; fi
    sleep 5
  done
  return 1
}
echo "machine: $(uname -m) $(stat -fc %T /sys/fs/cgroup)"
sh /mnt/install.sh /mnt/${archive}
balsactl get nodes -L kubernetes.io/arch
balsactl apply -f /mnt/web.yaml
ask service 10.96.0.80
ask 'host port' 10.79.3.2:8081
systemctl restart balsad
balsactl get pods
ask 'after a restart' 10.96.0.80
`;

await t.test('install.sh makes a Ready node, and a Deployment answers through its Service', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const shared = join(directory, 'shared');
  const archive = await buildArchive('arm64', shared);
  writeFileSync(join(shared, 'web.yaml'), manifest);
  writeFileSync(join(shared, 'test.sh'), script(basename(archive)));

  let said = '';
  await runOnArm64Machine(shared, directory, stop.signal, (line) => {
    said += `${line}\n`;
    t.comment(line);
  });
  t.match(said, /machine: aarch64 cgroup2fs$/m);
  t.match(said, /^arm +Ready .* arm64$/m);
  t.match(said, /^service: hello from web-/m);
  t.match(said, /^host port: hello from web-/m);
  t.match(said, /^web-\S+ +1\/1 +Running +0 /m);
  t.match(said, /^after a restart: hello from web-/m);
});
