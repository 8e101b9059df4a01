import type { Agent } from 'node:https';
import { requestText, type TextResponse } from '../../transport/http/client.ts';
import type { Dialer } from '../../transport/http/dialer.ts';

const defaultLimits = { timeoutMs: 5000, maxBytes: 4 * 1024 * 1024 };

export interface TextTarget {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly agent: Agent;
  readonly dialer?: Dialer | undefined;
  readonly headers?: Readonly<Record<string, string | string[]>>;
}

/** GETs a document of another server: an extension server's, a kubelet's. */
export const getText = (target: TextTarget, limits = defaultLimits): Promise<TextResponse> =>
  requestText({ ...target, ...limits, headers: { ...target.headers, accept: 'application/json' } });
