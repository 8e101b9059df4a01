import { parentPort } from 'node:worker_threads';
import { type YamlTask, yamlTasks } from './yaml-tasks.ts';

// The program of `yaml-thread.ts`.
parentPort!.on('message', ([task, text]: [YamlTask, string]) => parentPort!.postMessage(yamlTasks[task](text)));
