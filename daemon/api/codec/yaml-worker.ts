import { parentPort } from 'node:worker_threads';
import { yamlToJson } from './yaml-to-json.ts';

// The program of `yaml-thread.ts`.
parentPort!.on('message', (text: string) => parentPort!.postMessage(yamlToJson(text)));
