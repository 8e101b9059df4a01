import { referencesOf } from '../../daemon/apimachinery/pod-references.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { secrets } from '../../daemon/apimachinery/types/resources.ts';
import type { Cause } from './explanation.ts';
import type { Facts } from './facts.ts';

/** Shorter values would be found in every text. */
const minLength = 4;

/** The values of the pod's Secrets that the caller may read: each line of them, and their base64. Longest first. */
function secretValues(pod: Pod, facts: Facts): string[] {
  return referencesOf(pod)
    .filter((reference) => reference.startsWith('secrets '))
    .map((reference) => facts.get(secrets, pod.metadata.namespace, reference.split('/')[1] ?? '', { quiet: true }))
    .flatMap((secret) => Object.values(secret?.data ?? {}))
    .flatMap((encoded) => [encoded, ...Buffer.from(encoded, 'base64').toString().split('\n')])
    .map((value) => value.trim())
    .filter((value) => value.length >= minLength)
    .sort((a, b) => b.length - a.length);
}

export function hideSecretValues(texts: readonly string[], pod: Pod, facts: Facts): string[] {
  const values = texts.length > 0 ? secretValues(pod, facts) : [];
  return texts.map((text) => values.reduce((rest, value) => rest.replaceAll(value, '[secret]'), text));
}

/** A container may print its Secrets. A survey holds none to compare with, so it keeps no container's output. */
export function withoutSecretValues(finding: Cause, pod: Pod, facts: Facts): Cause {
  if (!finding.evidence?.length) return finding;
  if (!facts.thorough) return { ...finding, evidence: [] };
  return { ...finding, evidence: hideSecretValues(finding.evidence, pod, facts) };
}

const passwordName =
  'pass(?:word|wd|phrase)?|secret|token|credentials?|(?:api|access|private|encryption|secret|master|license)[_.-]?key';
const isPassword = new RegExp(`(?:${passwordName})(?![a-z])`, 'i');
/** A name, and its value after a sign or a space. A name that ends in File or Ref has no password. */
const assignment = new RegExp(
  String.raw`((?:${passwordName})["']?(?:[ \t]{0,4}[=:][ \t]{0,4}|[ \t]{1,4})["']?)(?![$/{[])[^\s,"'}]{1,200}`,
  'gi',
);

/** A password flag and its value, as two items of a JSON array. */
const argumentPair = new RegExp(String.raw`("-[\w.-]{0,60}(?:${passwordName})",")(?!\$)[^"]{1,200}`, 'gi');

/** Whether a variable or key is named like one that holds a password. */
export const namesPassword = (name: string): boolean => isPassword.test(name);

/** An answer is often pasted into a chat, so it leaves out what looks like a password in a spec or a ConfigMap too. */
export const hidePasswords = (text: string): string =>
  text
    .replace(/(:\/\/[^\s:/@]{0,100}:)[^\s@]{1,200}(?=@)/g, '$1(hidden)')
    .replace(assignment, '$1(hidden)')
    .replace(argumentPair, '$1(hidden)');
