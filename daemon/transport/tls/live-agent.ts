import type { Agent, AgentOptions } from 'node:https';
import { DialingAgent } from '../http/dialer.ts';
import { keepAliveOptions } from '../http/stale-connection.ts';

const fields = ['ca', 'cert', 'key'] as const;

/** An agent whose new connections show and believe what `tls` says at that moment; those that are open stay. */
export function liveAgent(tls: Pick<AgentOptions, (typeof fields)[number]>, options: AgentOptions = {}): Agent {
  const agent = new DialingAgent({ ...keepAliveOptions, ...options });
  // The agent copies its options for each request, and keeps connections apart by these.
  for (const field of fields) {
    if (field in tls) Object.defineProperty(agent.options, field, { enumerable: true, get: () => tls[field] });
  }
  return agent;
}
