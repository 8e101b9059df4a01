import { rm } from 'node:fs/promises';
import { tryParseQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import { type Keyrings, openValue } from '../../store/encryption/encrypted-store.ts';
import type { Store } from '../../store/store.ts';
import { ServerLeases } from '../bootstrap/server-leases.ts';
import { HistoryHandler } from '../history/history-handler.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import { mebibyte } from '../memory-budget.ts';
import type { ApiContext, ApiNeeds } from './components.ts';

export interface HistoryOptions {
  readonly directory: string;
  /** 0: nothing is recorded, and the directory is removed. */
  readonly retentionMs: number;
  /** A quantity. */
  readonly maxBytes: string;
  /** If the API server's store encrypts: the store below it, and the keys between the two. */
  readonly encrypted?: { readonly store: Store; readonly keys: Keyrings };
}

export interface History {
  readonly recorder: HistoryRecorder;
  readonly handler: HistoryHandler;
}

function parseMaxBytes(text: string): number {
  const bytes = tryParseQuantity(text) === undefined ? 0 : unitsOf(text);
  if (bytes >= mebibyte) return bytes;
  throw new Error(`--history-max-bytes: ${JSON.stringify(text)} is not a size of at least 1Mi, such as 256Mi or 2Gi`);
}

/** Records every change of an object, for `balsactl history` and `balsactl trace`. */
export async function startHistory(
  { encryption, registry, auth }: ApiNeeds<'encryption' | 'registry' | 'auth'>,
  { options, logger, later, onStop }: ApiContext,
): Promise<History | undefined> {
  if (options.history === undefined) return undefined;
  const { history } = options;
  const { directory, encrypted } = history;
  const maxBytes = parseMaxBytes(history.maxBytes);
  if (history.retentionMs === 0) {
    await rm(directory, { recursive: true, force: true }).catch((err: unknown) =>
      logger.warn({ err }, 'cannot remove the history of objects'),
    );
    return undefined;
  }
  const store = encrypted?.store ?? options.store;
  const recorder = new HistoryRecorder(
    {
      directory,
      maxBytes,
      store,
      get retentionMs() {
        return history.retentionMs;
      },
    },
    logger,
  );
  onStop(() => recorder.stop());
  await recorder.start();
  registry.objects.observer = recorder;

  const layers = [encrypted?.keys, encryption.keys].filter((keys) => keys !== undefined);
  const servers = new ServerLeases(store, options.advertiseAddress);
  const listener = later('listener');
  const handler = new HistoryHandler({
    store,
    recorder,
    registry,
    authorizer: auth.authorizer,
    decrypt: (key, value) => layers.reduce((opened, keys) => openValue(keys, key, opened), value),
    peers: {
      addresses: async () => (await servers.live()).filter((address) => address !== options.advertiseAddress),
      port: () => listener().address.port,
      tls: options.kubeletClient,
    },
  });
  return { recorder, handler };
}
