import t from 'tap';
import { secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { GrpcError, grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { readTimeline } from './recorded-changes.ts';

t.test('a user who may not read the earlier values of a Secret still learns which key has changed', async (t) => {
  const state = (revision: number, type: string, a: string) => ({
    revision,
    type,
    time: '2030-01-01T00:00:00Z',
    manager: 'kubectl',
    object: { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'password' }, data: { a } },
  });
  const get = async (path: string): Promise<string> => {
    if (path.includes('showSecrets')) throw new GrpcError(grpcStatus.permissionDenied, 'forbidden');
    const changes = [state(1, 'Created', '(hidden)'), state(2, 'Modified', '(hidden, changed in revision 2)')];
    return JSON.stringify({ kind: 'ObjectHistory', changes });
  };

  const { changes } = await readTimeline(get, { resource: secrets, namespace: 'shop', name: 'password' });
  t.match(changes, [{ type: 'Created' }, { type: 'Modified', fields: [{ path: 'data.a' }] }]);
});
