import { createReadStream, statSync } from 'node:fs';
import type { Command } from 'commander';
import { findCondition } from '../../daemon/apimachinery/conditions.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { ListOption } from '../../daemon/config/repeated-flags.ts';
import { freeChunk } from '../../daemon/lib/bulk-chunks.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { type ImagesResponse, ImagesService, type NodeImage } from '../../proto/generated/balsa/control/v1/images.ts';
import { apiOf } from '../client/api-client.ts';
import { type ConnectionFlags, withServer, withService } from '../client/connection.ts';
import type { ImagesClient } from '../client/services.ts';
import { chooseUploadRoute, paced, type StartUpload } from '../cluster/image-upload.ts';
import { exitCodeOf, exitCodes } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { type ConfirmFlags, checkLosses, confirmLosses, warnOfLosses } from '../losses/report.ts';
import { formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, printResult, tell } from '../output/output.ts';
import { showProgress } from '../output/progress.ts';
import { forgetBuilds, lastCopyLosses, mayStillBeImported, recordBuilds, startArchiveScan } from './image-catalog.ts';

interface ImageFlags extends OutputFlags, ConfirmFlags {
  readonly node?: readonly string[];
  readonly name?: string;
}

type ImageOnNode = NodeImage & { readonly node: string };
type Ask = (node: string) => Promise<ImagesResponse>;

const chunkBytes = 1 << 20;

function reportFailure(where: string, error: unknown): void {
  process.stderr.write(`balsactl: ${where}: ${errorMessage(error)}\n`);
  process.exitCode = exitCodeOf(error);
}

/** The kubelet's words in the condition Ready, which Balsa shares with Kubernetes. */
const networkNotReadyText = 'container runtime network not ready';

/** Returns the nodes of `--node`, or else all nodes. A node that is not Ready is reported instead of waited for. */
async function chosenNodes(program: Command, flags: ImageFlags): Promise<string[]> {
  if (flags.node !== undefined) return [...new Set(flags.node)];
  const { items } = await withServer(program, (client) => apiOf(client).list(resources.nodes));
  if (items.length === 0) throw new Error('the cluster has no nodes');
  return items.flatMap(({ metadata: { name = '' }, status }) => {
    const ready = findCondition(status?.conditions, 'Ready');
    // A node without a pod network answers, and may be waiting for the images of its network plugin.
    if (ready?.status === 'True' || ready?.message?.includes(networkNotReadyText)) return name;
    reportFailure(name, new Error(`the node is not Ready: repeat this later with --node ${name}`));
    return [];
  });
}

/** A node that fails does not stop the others. */
async function fromEach(nodes: readonly string[], ask: Ask, file?: string): Promise<ImageOnNode[]> {
  const answers = nodes.map((node) =>
    ask(node).then(
      ({ images }) => images.map((image) => ({ node, ...image })),
      (error: unknown) => {
        reportFailure(file === undefined || file === '-' ? node : `${file} on ${node}`, error);
        return [];
      },
    ),
  );
  return (await Promise.all(answers)).flat();
}

async function withNodes(
  program: Command,
  flags: ImageFlags,
  work: (client: ImagesClient, nodes: string[]) => Promise<void>,
): Promise<void> {
  const nodes = await chosenNodes(program, flags);
  await withService(program, ImagesService, (client) => work(client, nodes));
}

/** For `catch`. The nodes have done their part, so the command still succeeds. */
const warnOfCatalog = (consequence: string) => (error: unknown) => {
  process.stderr.write(`Warning: ${consequence}: ${errorMessage(error)}\n`);
};

/** Reads the archive once, and sends it to all nodes at the pace of the slowest. */
async function importFile(
  program: Command,
  startUpload: StartUpload,
  nodes: readonly string[],
  file: string,
  { name = '', node: chosen }: ImageFlags,
): Promise<ImageOnNode[]> {
  const size = file === '-' ? 0 : statSync(file).size;
  const input = file === '-' ? process.stdin : createReadStream(file, { highWaterMark: chunkBytes });
  const uploads = new Map(nodes.map((node) => [node, paced(startUpload(node, name))]));
  const answers = fromEach(nodes, (node) => uploads.get(node)!.answer, file);
  const all = [...uploads.values()];
  const scan = paced(startArchiveScan(name));
  // The nodes report a bad archive. The scan's error matters only if one of them takes it.
  scan.answer.catch(() => undefined);
  const readers = [...all, scan];
  try {
    using progress = showProgress(file === '-' ? 'standard input' : file, () => size);
    for await (const chunk of input) {
      await Promise.all(readers.map((reader) => reader.send(chunk)));
      progress.add(chunk.length);
      if (all.every((upload) => upload.isOver())) break;
      // An upload that was cut short may still hold the chunk.
      if (!all.some((upload) => upload.isOver())) freeChunk(chunk);
    }
  } catch (error) {
    for (const reader of readers) reader.cancel();
    throw error;
  }
  for (const reader of readers) reader.end();

  const imported = await answers;
  const scope = { isPartial: chosen !== undefined, reached: imported.map(({ node }) => node) };
  if (imported.length > 0)
    await withServer(program, async (client) => recordBuilds(client, await scan.answer, scope)).catch(
      warnOfCatalog('the import is not recorded, so nodes that missed it get it only if a server has it'),
    );
  return imported;
}

const shortId = (id: string): string => id.replace(/^sha256:/, '').slice(0, 12);

/** Returns each node's settled answer. A failed list matters only if the import then succeeds on that node. */
async function imagesBeforeImport(
  client: ImagesClient,
  nodes: readonly string[],
): Promise<Map<string, Promise<ImagesResponse>>> {
  const lists = new Map(nodes.map((node) => [node, client.list({ node })]));
  await Promise.allSettled(lists.values());
  return lists;
}

function replacedImage({ images }: ImagesResponse, { name, id, node }: ImageOnNode): string[] {
  const old = images.find((image) => image.name === name && image.id !== id);
  if (old === undefined) return [];
  return [
    `this replaces the image ${shortId(old.id)} as ${name} on ${node}. No undo brings it back: give each build a new tag`,
  ];
}

function checkFiles(files: readonly string[], { name }: ImageFlags): void {
  if (name !== undefined && files.length > 1) throw new UsageError('--name needs a single archive');
  for (const file of files) {
    if (file === '-' && process.stdin.isTTY)
      throw new UsageError('pipe an archive in: docker save <image> | balsactl image import -');
    if (file === '-') continue;
    const status = statSync(file, { throwIfNoEntry: false });
    if (status === undefined || status.isDirectory())
      throw new UsageError(
        `${file} is ${status ? 'a directory' : 'not there'}: name a file that \`docker save -o\` has written`,
      );
  }
}

/** `balsactl image import|list|remove`. The exit code is that of a node that failed, if one did. */
export function addImage(program: Command): void {
  const image = program
    .command('image')
    .description('load, list and remove container images on the nodes, without a registry');
  const subcommand = (name: string, description: string): Command =>
    image
      .command(name)
      .description(description)
      .addOption(
        new ListOption('--node <name>', 'only this node; may be repeated (default: all)').argParser(
          (node, earlier: string[] = []) => [...earlier, node],
        ),
      )
      .addOption(outputOption());

  subcommand('import', 'load the images of docker or OCI archives, plain or compressed')
    .argument('<file...>', 'archives, or - for standard input')
    .option('--name <image>', "name for the archive's one image, in place of its own")
    .action((files: string[], flags: ImageFlags) => {
      checkFiles(files, flags);
      return withNodes(program, flags, async (client, nodes) => {
        const startUpload = await chooseUploadRoute(program.opts<ConnectionFlags>(), client);
        for (const file of files) {
          const before = await imagesBeforeImport(client, nodes);
          for (const one of await importFile(program, startUpload, nodes, file, flags)) {
            tell(flags, `${one.name} imported on ${one.node}`, one);
            warnOfLosses(await checkLosses(async () => replacedImage(await before.get(one.node)!, one)));
          }
        }
      });
    });

  subcommand('list', 'list the images of the nodes').action((flags: ImageFlags) =>
    withNodes(program, flags, async (client, nodes) => {
      const images = await fromEach(nodes, (node) => client.list({ node }));
      images.sort((a, b) => a.name.localeCompare(b.name) || a.node.localeCompare(b.node));
      const rows = images.map(({ name, node, id, size, imported }) => [
        name || '<none>',
        node,
        shortId(id),
        formatBytes(Number(size)),
        imported ? 'yes' : 'no',
      ]);
      printResult(flags, images, () => formatColumns(['image', 'node', 'id', 'size', 'imported'], rows));
    }),
  );

  subcommand('remove', 'remove images that no running container uses')
    .argument('<image...>')
    .option('-y, --yes', 'do not ask before removing an imported image from its last node')
    .action((names: string[], flags: ImageFlags) =>
      withNodes(program, flags, async (client, nodes) => {
        const losses = await withServer(program, (control) =>
          lastCopyLosses({ control, images: client }, names, nodes),
        );
        await confirmLosses(losses, flags);
        for (const name of names) {
          let answers = 0;
          const removed = await fromEach(nodes, async (node) => {
            const answer = await client.remove({ node, name });
            answers++;
            return answer;
          });
          for (const one of removed)
            tell(flags, `${one.name} removed from ${one.node}`, { node: one.node, name: one.name });
          if (answers === nodes.length)
            await withServer(program, async (control) => {
              if (flags.node === undefined || !(await mayStillBeImported(control, client, name)))
                await forgetBuilds(control, name);
            }).catch(warnOfCatalog(`a record of ${name} may remain`));
          if (removed.length > 0 || process.exitCode) continue;
          process.stderr.write(`balsactl: no node has the image ${name}\n`);
          process.exitCode = exitCodes.notFound;
        }
      }),
    );
}
