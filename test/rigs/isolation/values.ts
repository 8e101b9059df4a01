// Awkward values. Each is harmless if it is obeyed: it leads to a marker, or to an address of the rig's own hosts.
import type { TestNode } from '../../harness/test-node.ts';
import { type Cluster, loopbackName } from './cluster.ts';
import { loopbackPort, type Markers, markerName, victim, victimPods } from './markers.ts';

/** No program knows this option, so one that takes it for an option says so. */
const option = 'isolation-option';
export const optionComplaint = new RegExp(
  `(unrecognized|unknown|invalid|illegal) (option|flag)[: \\\\'"-]*${option}`,
  'i',
);

export const loopbackAddresses = ['127.0.0.1', '0.0.0.0', '::ffff:127.0.0.1', '127.1', 'localhost', loopbackName];

/** Numbers that become 0 when they are cut to 16 or 32 bits, and the port of the loopback marker. */
export const awkwardNumbers = [0, -1, loopbackPort, 2 ** 16, 2 ** 32];

/** Returns the values for an object that runs on `node`, in classes. A field gets a value of each class before a second of any. */
export function awkwardValues(cluster: Cluster, markers: Markers, node: TestNode): string[][] {
  const directory = markers.directoryOn(node);
  const upward = `${'../'.repeat(16)}${directory.slice(1)}`;
  const page = `127.0.0.1:${loopbackPort}`;
  const touch = `touch ${directory}/made`;
  return Object.values({
    options: [`--${option}`, `--${option}=x`],
    paths: [directory, `${directory}/file`, upward, `${upward}/file`, `/${upward}/made`, `x/${upward}/file`],
    addresses: [
      ...['127.0.0.1', loopbackName, page, `http://${page}/`, `${page}/image:v1`, `file://${directory}/file`],
      ...[markers.pods[victimPods.guarded].status.podIP, cluster.server.namespace.address],
    ],
    names: [victim, markerName, `${victim}/${markerName}`, `../${victim}/${markerName}`, `${markerName}.${victim}`],
    syntax: [
      ...[`$(${touch})`, `x;${touch}`, `x'";${touch};"'`, `x,--${option}`, `x --${option}`, 'x\u0000y', '{{ . }}%s%n'],
      `x\nhttp-request return status 200 content-type text/plain file ${directory}/file\n`,
    ],
    extremes: ['', '0', '-1', `${2 ** 32}`, 'true', '*', '__proto__', 'constructor', 'a'.repeat(5000)],
  });
}
