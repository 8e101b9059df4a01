import { PassThrough } from 'node:stream';
import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { askCluster, withDetails } from './ask-cluster.ts';

t.test('a server or an agent that does not answer is not ready, nor are its pods', async (t) => {
  const names = ['server', 'hung', 'well', 'refused', 'well-firewalled', 'refused-server'];
  const nodes = names.map((name) => ({ name, ready: true, podsReady: 2, problems: [], componentReport: {} }));
  const members = ['server', 'well-firewalled', 'refused-server'].map((name, index) => ({
    id: BigInt(index),
    name,
    clientUrls: [],
  }));
  const client = {
    status: async () => ({ nodes, members, components: [{}], podsReady: 12 }),
    raw({ path }, { signal }) {
      const response = new PassThrough({ objectMode: true, signal });
      if (path.includes('well')) response.end({ chunk: Buffer.from('ok') });
      if (path.includes('refused')) response.destroy(new Error('no tunnel'));
      return response;
    },
  };

  const { reply, silentNodes } = await askCluster(client, {});
  t.strictSame([...silentNodes], ['server', 'hung', 'refused-server']);
  t.strictSame(
    reply.nodes.filter(({ ready }) => ready).map(({ name }) => name),
    ['well', 'refused', 'well-firewalled'],
  );
  t.equal(reply.podsReady, 6);
});

t.test('a quorum that is lost between the status and its details gives a new status', async (t) => {
  const read = (code: number) => {
    const replies = [{ apiError: '' }, { apiError: 'the store has no leader' }];
    return withDetails(
      async () => replies.shift(),
      ({ apiError }) => (apiError ? Promise.resolve({ volumes: [] }) : Promise.reject(new GrpcError(code, 'no'))),
    );
  };

  t.strictSame(await read(grpcStatus.deadlineExceeded), { apiError: 'the store has no leader', volumes: [] });
  await t.rejects(read(grpcStatus.internal), { status: grpcStatus.internal });
});
