import { apiVersionOf, listKindOf } from '../../apimachinery/resource.ts';
import { type ByteText, bytesOf, byteText, byteTextOf } from '../codec/byte-text.ts';
import { encodeMessage } from '../protobuf/encode.ts';
import { listHead } from '../protobuf/envelope.ts';
import type { ListPage } from '../registry/reads.ts';
import { type StoredObject, typeLength } from '../registry/stored-object.ts';
import { inTurns } from '../registry/turns.ts';
import { columnDefinitions, type IncludeObject, needsWholeList, tableRow } from '../table/table.ts';
import { listMeta, listObject, listTable, ownListMeta, partialList, protobufPayload, saysItemTypes } from './encode.ts';
import type { Exchange } from './exchange.ts';
import { writeInPieces } from './list-pieces.ts';
import type { Representation } from './negotiate.ts';
import { inBeta } from './object-forms.ts';
import { acceptsGzip, commonHeaders, openBody, sendBytes, sendValue } from './response.ts';

/** A list as it is sent: what comes first, then each object, then the end. */
interface ListForm {
  /** `itemBytes`: what all the items take, right where `sized` asks for it. */
  head(itemBytes: number): ByteText;
  item(stored: StoredObject): ByteText;
  readonly separator: string;
  readonly end: string;
  /** The head says how long the items are, so they are all made before it is sent. */
  readonly sized?: true;
  /** What all the items take, where that costs nothing to know. */
  readonly knownLength?: number;
}

/** Lists of up to so many objects are made at once. */
const shortList = 250;
/** Of whole objects up to so many the length is told beforehand, and the pieces are kept. */
const countedUpTo = 5000;

const metaV1 = 'io.k8s.apimachinery.pkg.apis.meta.v1';

/** The head of a JSON list whose last field is the array of its items. */
function jsonForm(head: object, items: string, item: ListForm['item']): ListForm {
  const text = byteText(`${JSON.stringify(head).slice(0, -1)},"${items}":[`);
  return { head: () => text, item, separator: ',', end: ']}\n' };
}

/** Whole objects. What an object's text says of its type is cut off where the list says it: no text is made anew. */
function wholeForm(page: ListPage, head: object): ListForm {
  const isCut = !saysItemTypes(page) && page.items.length > 0;
  const cut = isCut ? typeLength(page.items[0]!.row) : 0;
  const plain = jsonForm(head, 'items', ({ json }) => json.slice(cut));
  const separator = isCut ? ',{' : ',';
  const form = isCut ? { ...plain, separator, head: () => `${plain.head(0)}{` } : plain;
  if (page.items.length > countedUpTo) return form;
  const knownLength = page.items.reduce(
    (sum, item) => sum + item.json.length - cut + separator.length,
    -separator.length,
  );
  return { ...form, knownLength };
}

function formOfList(page: ListPage, representation: Representation, include: IncludeObject): ListForm {
  const { as, format } = representation;
  const { row } = page;
  const metadata = as === '' ? ownListMeta(page) : listMeta(page);
  const list = as === '' ? listKindOf(row.handle) : as;
  const apiVersion = as === '' ? apiVersionOf(row.handle) : 'meta.k8s.io/v1';
  if (format === 'protobuf') {
    const meta = encodeMessage(`${metaV1}.ListMeta`, metadata);
    return {
      head: (itemBytes) => byteTextOf(listHead(apiVersion, list, meta, itemBytes)),
      item: protobufPayload(representation),
      separator: '',
      end: '',
      sized: true,
    };
  }
  const head = { kind: list, apiVersion, metadata };
  if (as === '') return wholeForm(page, head);
  if (as !== 'Table') return jsonForm(head, 'items', (stored) => stored.metadataJson);
  const now = new Date();
  return jsonForm({ ...head, columnDefinitions: columnDefinitions(row) }, 'rows', (stored) =>
    byteText(JSON.stringify(tableRow(row, stored.peek(), now, include))),
  );
}

/**
 * Sends a list in the form asked for. A long one is made while it is sent, a few milliseconds' worth at a time: others
 * are served in between, and a client that reads slowly, or leaves, costs no more than it takes.
 */
export async function sendList(
  exchange: Exchange,
  page: ListPage,
  representation: Representation,
  options: { readonly include: IncludeObject; readonly pretty: boolean; readonly warnings: readonly string[] },
): Promise<void> {
  const { include, pretty, warnings } = options;
  const headers = commonHeaders(exchange, warnings);
  const isBeta = representation.metaVersion === 'v1beta1';
  // Some tables are in an order of their own, or tell one object by the others: they are made as a whole.
  const isWhole =
    (representation.as === 'Table' && (page.items.length <= shortList || needsWholeList(page.row))) ||
    (representation.as !== '' && page.items.length === 0);
  if (representation.format === 'yaml' || (representation.format === 'json' && (pretty || isBeta || isWhole))) {
    const whole =
      representation.as === 'Table'
        ? listTable(page, include)
        : representation.as === ''
          ? listObject(page)
          : partialList(page);
    sendValue(exchange, 200, headers, isBeta ? inBeta(whole) : whole, { ...representation, pretty });
    return;
  }
  const { contentType } = representation;
  const form = formOfList(page, representation, include);
  if (page.items.length <= shortList || exchange.method === 'HEAD') {
    const items = page.items.map(form.item).join(form.separator);
    sendBytes(exchange, 200, headers, contentType, form.head(items.length) + items + form.end, 'latin1');
    return;
  }
  let closed = false;
  exchange.onClose(() => {
    closed = true;
  });
  let textAt = (index: number) => form.item(page.items[index]!);
  let itemBytes = form.knownLength;
  if (form.sized === true) {
    const made: ByteText[] = [];
    await inTurns(page.items, (item) => {
      if (!closed) made.push(form.item(item));
    });
    if (closed) return;
    itemBytes = made.reduce((sum, text) => sum + text.length, 0);
    textAt = (index) => made[index]!;
  }
  const head = form.head(itemBytes ?? 0);
  const compress = acceptsGzip(exchange);
  if (itemBytes !== undefined && !compress) headers['Content-Length'] = head.length + itemBytes + form.end.length;
  headers['Content-Type'] = contentType;
  const body = openBody(exchange, 200, headers, compress);
  await body.write(bytesOf(head));
  const { separator } = form;
  const isKept = representation.as === '' && page.items.length <= countedUpTo;
  const keptAs = isKept ? `${representation.format} ${separator}` : undefined;
  await writeInPieces(body, { objects: page.items, textAt, separator, form: keptAs }, () => closed);
  if (closed) return;
  await body.write(bytesOf(form.end));
  body.end();
}
