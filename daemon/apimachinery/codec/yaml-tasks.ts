// The conversions that `yaml-thread.ts` runs. Each returns text, which crosses threads cheaply.
import { stringifyExact } from '../exact-json.ts';
import { readManifests } from '../manifests.ts';
import { InputError } from '../text-file.ts';
import { yamlToJson } from './yaml-to-json.ts';

export const tooLarge = { refusal: 'yaml: document is too large to be read; send it as JSON' };

/** Aliases can make the objects much longer than their YAML. */
const maxManifestsLength = 16 * 2 ** 20;

function manifestsToJson(text: string): { readonly objects: readonly string[] } | { readonly refusal: string } {
  try {
    const objects = readManifests(text, 'documents', () => {}).map((object) => stringifyExact(object));
    return objects.reduce((sum, json) => sum + json.length, 0) > maxManifestsLength ? tooLarge : { objects };
  } catch (error) {
    if (error instanceof InputError) return { refusal: error.message };
    throw error;
  }
}

export const yamlTasks = { body: yamlToJson, manifests: manifestsToJson };

export type YamlTask = keyof typeof yamlTasks;
export type YamlResult<Task extends YamlTask> = ReturnType<(typeof yamlTasks)[Task]> | typeof tooLarge;
