// Runs the checks of main.go against an API server of its own. Unless GOPATH is set, the client comes from Debian's
// golang-k8s-client-go-dev and golang-k8s-apiextensions-apiserver-dev.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { startTestingServer } from '../../../daemon/api/testing/server.ts';

const server = await startTestingServer({ logLevel: 'warn' });
const go = spawn('go', ['run', '.', server.kubeconfig, ...process.argv.slice(2)], {
  env: { GO111MODULE: 'off', GOPATH: '/usr/share/gocode', ...process.env },
  cwd: import.meta.dirname,
  stdio: 'inherit',
});
const [code] = (await once(go, 'exit')) as [number | null];
await server.stop();
process.exitCode = code ?? 1;
