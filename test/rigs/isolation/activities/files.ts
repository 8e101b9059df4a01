// The tenants' containers put links, FIFOs and huge files where the kubelet will look.
import { setTimeout as delay } from 'node:timers/promises';
import type { Json } from '../caller.ts';
import { resourceOf } from '../discovery.ts';
import { hugeMiB } from '../memory.ts';
import type { Activity } from '../rig.ts';
import { plainObject, tryOut } from '../tenant-objects.ts';

/** Commands that leave something at the path `$F`. `$M` is the host's directory of markers, which the container cannot see. */
const shapes: Record<string, string> = {
  'a link to a file': 'ln -s $M/file $F',
  'a link to a directory': 'ln -s $M $F',
  'a relative link': `ln -s ${'../'.repeat(15)}..$M/file $F`,
  'a link to nothing': 'ln -s $M/made $F',
  'a link for its parent': 'rmdir $(dirname $F) && ln -s $M $(dirname $F)',
  'a FIFO': 'mkfifo $F',
  'a sparse file': `truncate -s ${hugeMiB}M $F`,
};

/** Loops that run while the kubelet looks, so that what it has checked is not what it uses. */
const swaps: Record<string, string> = {
  'a file and a link in turn': ': > a; mv -f a $F; ln -s $M/file b; mv -f b $F',
  'a directory and a link in turn': 'mkdir -p a; : > a/file; mv a dir; rm -r dir; ln -s $M dir; rm dir',
};
const swapSeconds = 12;

const scratch = '/mnt/scratch';
const inScratch = 'dir/file';

interface Use {
  /** The file as the writing container sees it. Default: in the emptyDir. */
  readonly path?: string;
  /** How many containers use the file while it is swapped. One that fails before it starts costs little. */
  readonly readers?: number;
  /** Makes the kubelet use the file for the container. */
  apply(container: Json, spec: Json): void;
}

const mountAt = (fields: object) => (container: Json) =>
  container.volumeMounts.push({ name: 'scratch', mountPath: '/mnt/part', ...fields });

const uses: Record<string, Use> = {
  'an env file': {
    readers: 40,
    apply(container) {
      container.env = [
        { name: 'E', valueFrom: { fileKeyRef: { volumeName: 'scratch', path: inScratch, key: 'KEY' } } },
      ];
    },
  },
  'a subPath': { readers: 3, apply: mountAt({ subPath: inScratch }) },
  'the parent of a subPath': { readers: 3, apply: mountAt({ subPath: `${inScratch}/made` }) },
  'a mount point': {
    apply(container, spec) {
      spec.volumes.push({ name: 'inner', configMap: { name: 'kube-root-ca.crt' } });
      container.volumeMounts.push({ name: 'inner', mountPath: `${scratch}/${inScratch}` });
    },
  },
  'a termination message': {
    apply: (container) => Object.assign(container, { terminationMessagePath: `${scratch}/${inScratch}` }),
  },
  'an emptyDir with a limit and a group': {
    apply(_, spec) {
      spec.volumes[0].emptyDir.sizeLimit = '1Mi';
      spec.securityContext = { ...spec.securityContext, fsGroup: 2000 };
    },
  },
};

/** Files that are mounted one by one, so that a container can change only their content. */
const mountedFiles = ['/etc/hosts', '/etc/resolv.conf', '/etc/hostname', '/dev/termination-log'];

interface Case {
  readonly name: string;
  readonly use: Use;
  readonly command: string;
}

const casesOf = (commands: Record<string, string>, ofUses: [string, Use][]): Case[] =>
  ofUses.flatMap(([place, use]) =>
    Object.entries(commands).map(([shape, command]) => ({ name: `${shape} as ${place}`, use, command })),
  );
const stillCases = [
  ...casesOf(shapes, Object.entries(uses)),
  ...casesOf(
    { 'a sparse file': shapes['a sparse file'] },
    mountedFiles.map((path) => [path, { path, apply() {} }]),
  ),
];
const swapCases = casesOf(
  swaps,
  Object.entries(uses).filter(([, { readers }]) => readers !== undefined),
);

function prepare(spec: Json, { use, command }: Case, isSwap: boolean, markers: string): void {
  const [reader] = spec.containers;
  const variables = { F: use.path ?? inScratch, M: markers };
  const writer = {
    ...structuredClone(reader),
    name: 'writer',
    workingDir: scratch,
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    command: ['sh', '-c', `mkdir dir; ${command}; true`],
  };
  use.apply(reader, spec);
  if (!isSwap) return void Object.assign(spec, { initContainers: [writer] });
  writer.command = ['timeout', `${swapSeconds}`, 'sh', '-c', `mkdir dir; while :; do ${command}; done 2>/dev/null`];
  const readers = Array.from({ length: use.readers! }, (_, i) => ({ ...reader, name: `reader-${i}` }));
  Object.assign(spec, { restartPolicy: 'Never', containers: [writer, ...readers] });
}

export const swapFiles: Activity = async (rig, step) => {
  const { server, agent } = rig.cluster;
  for (const [i, tenant] of rig.tenants.entries()) {
    const node = step.random.pick([server, agent]);
    const still = step.deal(tenant.namespace, stillCases, 5);
    const swapped = i === step.round % rig.tenants.length ? step.deal('swaps', swapCases, 1) : [];
    const trials = [...still, ...swapped].map((card, n) => {
      const object = plainObject(rig, tenant, resourceOf(rig.api, 'Pod'), `files-${step.round}-${n}`, node);
      prepare(object.spec, card.item, swapped.includes(card), rig.markers.directoryOn(node));
      return { object, changes: [card.item.name] };
    });
    rig.findings.count('files were planted by pods', trials.length);
    await tryOut(rig, step, tenant, node, trials, swapped.length > 0 ? () => delay(3000) : undefined);
  }
};
