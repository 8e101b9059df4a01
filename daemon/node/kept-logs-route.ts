import { join } from 'node:path';
import { KeptLogsRequest, KeptLogsResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { Config } from '../config/config.ts';
import { keptLogsDirectory, readKeptLogs } from '../kubelet/logs/kept-logs.ts';
import { type AdministratorRoute, administratorRoute } from '../rpc/administrator-route.ts';

/** The server that asks has checked the rights of its caller. */
export const keptLogsRoute = ({ dataDir }: Config): AdministratorRoute =>
  administratorRoute('logs', async (body) => {
    const logs = await readKeptLogs(
      keptLogsDirectory(join(dataDir, 'kubelet')),
      KeptLogsRequest.decode(body).namespace,
    );
    return KeptLogsResponse.encode({
      logs: logs.map((log) => ({ ...log, labels: {}, controller: '', node: '' })),
      warnings: [],
    }).finish();
  });
