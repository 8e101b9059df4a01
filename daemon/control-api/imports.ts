import type {
  BeginImportRequest,
  FinishImportRequest,
  ImportsService,
} from '../../proto/generated/balsa/control/v1/imports.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { abortImport, beginImport, finishImport } from '../k3s/import-hold.ts';
import type { Logger } from '../lib/logger.ts';
import { administrative, type Handlers } from '../rpc/call-adapters.ts';
import { readImportRecord } from '../store/import-record.ts';
import type { Store } from '../store/store.ts';

const what = 'import a cluster';

export function importHandlers(store: Store, logger: Logger): Handlers<ImportsService> {
  return {
    get: administrative(what, async () => {
      const { id = '', state = '', file = '' } = (await readImportRecord(store)).record ?? {};
      return { id, state, file };
    }),
    begin: administrative(what, async ({ id, file }: BeginImportRequest, { identity }) => {
      if (id === '') throw apiError('BadRequest', 'id: must be set');
      await beginImport(store, { id, file, user: identity.name });
      logger.info({ user: identity.name, file }, 'an import has begun');
      return {};
    }),
    finish: administrative(what, async ({ id }: FinishImportRequest, { identity }) => {
      await finishImport(store, id);
      logger.info({ user: identity.name }, 'the import has finished');
      return {};
    }),
    abort: administrative(what, async (_, { identity }) => {
      const removed = await abortImport(store);
      logger.info({ user: identity.name, removed }, 'the import was aborted');
      return { removed };
    }),
  };
}
