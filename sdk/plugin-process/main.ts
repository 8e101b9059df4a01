// The process in which one plug-in runs. balsad starts it (daemon/plugins/spawn.ts) and calls it over descriptor 3.

import { Socket } from 'node:net';
import { relative } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import type { AdmissionHookName, AdmissionQuestion } from '../../daemon/apimachinery/balsa/plugin-hooks.ts';
import { every } from '../../daemon/lib/periodic.ts';
import { Channel } from '../../daemon/plugins/channel.ts';
import { type Fault, locate, maxFaultLength, PluginError, withCause } from '../../daemon/plugins/fault.ts';
import {
  type HostMethods,
  heartbeatMs,
  type Manifest,
  type ProcessMethods,
  type ProcessSettings,
  type Program,
} from '../../daemon/plugins/protocol.ts';
import type { Controller, Plugin, PluginContext } from '../plugin.ts';
import { largestAllocator } from './allocations.ts';
import { compile, lineAt } from './compile.ts';
import { startController } from './controller.ts';
import { errorText } from './error-text.ts';
import { evaluate } from './evaluate.ts';
import { admit, resolveNodes, schedule } from './hooks.ts';
import { reportingInformers } from './informers.ts';
import { DefinitionError, manifestOf, pluginOf } from './manifest.ts';
import { RemoteClients } from './remote-client.ts';
import { Retries } from './retries.ts';

interface RunningController {
  readonly term: number;
  stop(): void;
  lastingFault(): Fault | undefined;
}

const settings: ProcessSettings = JSON.parse(process.argv[2]!);
const { directory } = settings;
const clients = new RemoteClients(() => channel, settings.identity);
const client = clients.client();
const informerRetries = new Retries();
const context: PluginContext = { client, informers: reportingInformers(client, informerRetries, report) };
let files: Program['files'] = {};
let plugin: Plugin = {};
let manifest: Manifest | undefined;
let controller: RunningController | undefined;
let hasEnded = false;

function faultOf(error: unknown, fallback = ''): Fault {
  if (error instanceof PluginError) return error.fault;
  // The `require` of an ES module is on a line that its source lacks.
  const stack = error instanceof Error ? String(error.stack).replace(/^ +at require \(.*/gm, '') : '';
  return { message: errorText(error), location: locate(stack, Object.keys(files), directory) || fallback };
}

function report(what: string, error: unknown, fallback = `${settings.name}.ts`): Fault {
  const { message, location } = faultOf(error, fallback);
  const fault = { message: `${what}: ${message}`.slice(0, maxFaultLength), location };
  channel.notify('failed', fault);
  return fault;
}

/** Returns `file:line` of the first place in the plug-in's files at which `indexIn` finds something. */
function find(indexIn: (code: string) => number): string {
  const found = Object.entries(files).find(([, { code }]) => indexIn(code) >= 0);
  return found === undefined ? '' : `${relative(directory, found[0])}:${lineAt(found[1].code, indexIn(found[1].code))}`;
}

function reportEnd(fault: Fault): void {
  if (!hasEnded) channel.notify('fatal', fault);
  hasEnded = true;
}

function exitWith(fault: Fault): never {
  reportEnd(fault);
  process.exit(1);
}

/** A process that fails to load ends, and balsad learns the cause with its end. */
function failLoad(error: unknown): Promise<never> {
  if (error instanceof DefinitionError) {
    const field = new RegExp(error.field === '' ? 'export\\s+default' : `\\b${error.field}\\s*[:(,]`);
    exitWith({ message: error.message, location: find((code) => code.search(field)), isPermanent: true });
  }
  const fault = faultOf(error);
  if (fault.location !== '' || !(error instanceof SyntaxError)) exitWith(fault);
  // V8's own syntax errors have no stack in the file. Node prints their line only if they are uncaught.
  reportEnd({ ...fault, isPermanent: true });
  return new Promise(() => {
    setImmediate(() => {
      throw error;
    });
  });
}

const failsIn =
  (location: string | undefined) =>
  (error: unknown): never => {
    throw new PluginError(faultOf(error, location));
  };

const admissionMethod = (hook: AdmissionHookName) => (question: AdmissionQuestion) => {
  try {
    const answer = admit(plugin.admission!, hook, question, context);
    return answer instanceof Promise ? answer.catch(failsIn(manifest?.hooks[hook])) : answer;
  } catch (error) {
    return failsIn(manifest?.hooks[hook])(error);
  }
};

function runController(declared: Controller, term: number): RunningController {
  const location = manifest?.hooks.reconcile ?? '';
  const fenced = clients.client(term);
  const [lists, reconciles] = [new Retries(), new Retries()];
  const stop = startController(declared, {
    name: settings.name,
    client: fenced,
    informers: reportingInformers(fenced, lists, report),
    onDone: (key) => reconciles.succeeded(key),
    onError: (key, error) => reconciles.failed(key, report(`reconcile of ${key}`, error, location)),
    onTimeout: (message) => exitWith({ message: withCause(message, lists.oldest(0)), location }),
  });
  return { term, stop, lastingFault: () => lists.oldest() ?? reconciles.oldest() };
}

const methods: ProcessMethods = {
  ...clients.handlers,
  ping: () => undefined,
  async compile(path) {
    try {
      return compile(path, { ...settings, onReading: (path, stamp) => channel.notify('reading', { path, stamp }) });
    } catch (error) {
      return failLoad(error);
    }
  },
  async run(program) {
    files = program.files;
    try {
      plugin = pluginOf(await evaluate(program, settings));
      manifest = manifestOf(plugin, (hook) => find((code) => code.indexOf(String(hook))) || `${settings.name}.ts`);
      return manifest;
    } catch (error) {
      return failLoad(error);
    }
  },
  mutate: admissionMethod('mutate'),
  validate: admissionMethod('validate'),
  schedule: ({ pod, nodes }) =>
    schedule(plugin.scheduler!, pod, resolveNodes(nodes), context).catch(
      failsIn(manifest?.hooks.filter ?? manifest?.hooks.score),
    ),
  lead(term) {
    if (controller?.term === term) return;
    controller?.stop();
    controller = term === null || plugin.controller === undefined ? undefined : runController(plugin.controller, term);
  },
};

// Reading into one buffer, past the stream, saves a quarter of an admission call.
const [buffer, decoder] = [Buffer.alloc(65_536), new StringDecoder()];
const callback = (length: number): boolean => {
  channel.receive(decoder.write(buffer.subarray(0, length)));
  return true;
};
const socket = new Socket({ fd: 3, onread: { buffer, callback } }).on('close', () => process.exit(0)).resume();
const channel: Channel<HostMethods, ProcessMethods> = new Channel(socket, methods, {
  fd: 3,
  maxLength: 1 << 28,
  onError: (error) => exitWith(faultOf(error)),
});

Error.stackTraceLimit = 50;
process.title = `balsa-plugin ${settings.name}`;
process.on('uncaughtExceptionMonitor', (error, origin) => {
  const { message, location } = faultOf(error);
  reportEnd({
    message: `${origin === 'unhandledRejection' ? 'unhandled rejection' : 'uncaught exception'}: ${message}`,
    location,
  });
});
process.on('exit', (code) => reportEnd(faultOf(new Error(`called process.exit(${code})`))));

every(heartbeatMs, { keepsAlive: true }, () => {
  const isLarge = manifest !== undefined && process.memoryUsage.rss() > (manifest.memoryLimitMiB / 2) * 2 ** 20;
  const allocator = isLarge ? locate(largestAllocator(Object.keys(files)), Object.keys(files), directory) : '';
  const lastingFault = informerRetries.oldest() ?? controller?.lastingFault();
  channel.notify('alive', { allocator, lastingFault, informerFault: informerRetries.oldest(0) });
});
