export type { ApiClient } from '../../daemon/client/api-client.ts';
