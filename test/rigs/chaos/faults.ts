import type { TestNode } from '../../harness/test-node.ts';

/** Something bad that happens to one server, and how it ends. */
export interface Fault {
  readonly name: string;
  inflict(node: TestNode): Promise<void>;
  heal(node: TestNode): Promise<void>;
}

export const faults: readonly Fault[] = [
  {
    name: 'restart',
    inflict: async (node) => {
      await node.stop();
      await node.start(healTimeoutMs);
    },
    heal: async () => {},
  },
  {
    name: 'kill -9',
    inflict: (node) => node.kill(),
    heal: async (node) => void (await node.start(healTimeoutMs)),
  },
  {
    name: 'partition',
    inflict: async (node) => node.namespace.connect(false),
    heal: async (node) => node.namespace.connect(true),
  },
  {
    name: 'SIGSTOP',
    inflict: async (node) => void process.kill(node.pid, 'SIGSTOP'),
    heal: async (node) => void process.kill(node.pid, 'SIGCONT'),
  },
];

/** Far more than it takes, on the slowest machine: that it comes back is what counts. */
const healTimeoutMs = 300_000;
