import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { localPathObject } from '../../daemon/volumes/directories/rules/volume.ts';
import { operationAnnotation } from '../../daemon/volumes/operations/rules/operation.ts';
import { listingControl } from '../client/testing/listing-control.ts';
import { printVolumes } from './list.ts';

const placeOn = (node: string) => ({ volume: `pvc-${node}`, node, path: `/v/pvc-${node}_x_a` });
const volumeOn = (node: string) =>
  localPathObject(placeOn(node), {
    capacity: { storage: '1Gi' },
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: { namespace: 'x', name: 'a' },
  });

t.test(
  'the list shows usage and operations, also beside a node with a bad answer and without the right to list nodes',
  async (t) => {
    const items = [volumeOn('new'), volumeOn('old'), volumeOn('slow')];
    const move = {
      id: 'a',
      type: 'Move',
      step: 'Fill',
      generation: 2,
      source: placeOn('new'),
      target: { ...placeOn('new'), node: 'third' },
    };
    items[0].metadata.annotations[operationAnnotation] = JSON.stringify(move);
    const lists = listingControl({ persistentvolumes: items, nodes: new GrpcError(grpcStatus.permissionDenied, '') });
    const client = {
      raw({ path }) {
        if (!path.includes('/proxy/')) return lists.raw({ path });
        const body = {
          new: { volumes: [{ ...placeOn('new'), usedBytes: 2048, inodesUsed: 2 }] },
          old: { pods: [] },
          slow: { volumes: [{ ...placeOn('slow'), availableBytes: 4096 }] },
        }[path.split('/')[4]];
        return [{ chunk: Buffer.from(JSON.stringify(body)) }];
      },
    };
    const [stdout, stderr] = [process.stdout, process.stderr].map((stream) => t.capture(stream, 'write', () => true));
    await printVolumes(client as never, {});
    const [table, warnings] = [stdout, stderr].map((writes) => writes.args().join(''));
    for (const writes of [stdout, stderr]) writes.restore();
    t.strictSame(table.replace(/ +/g, ' ').split('\n'), [
      'NAME STATUS CLAIM RECLAIM NODE PATH SIZE USED INODES OPERATION',
      'pvc-new Pending x/a Delete new /v/pvc-new_x_a 1Gi 2.0KiB 2 Move:Fill',
      'pvc-old Pending x/a Delete old /v/pvc-old_x_a 1Gi <unknown> <unknown> <none>',
      'pvc-slow Pending x/a Delete slow /v/pvc-slow_x_a 1Gi <unknown> <unknown> <none>',
      '',
    ]);
    t.match(warnings, /may not list nodes\n.*on old is unknown: its report is malformed\n/);
    t.match(warnings, /\nWarning: some volumes on slow are not counted yet: ask again\n$/);
  },
);
