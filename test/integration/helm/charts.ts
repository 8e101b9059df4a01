import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fetchHelm } from '../../../scripts/archive/helm.ts';

/** Has the archive's helm, where an unprivileged user can run it. */
export const helmDirectory = mkdtempSync(join(tmpdir(), 'balsa-helm-'));
process.once('exit', () => rmSync(helmDirectory, { recursive: true }));
chmodSync(helmDirectory, 0o755);
export const helmProgram = join(helmDirectory, 'helm');
copyFileSync(join(fetchHelm(), 'helm'), helmProgram);

const template = `
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data: {values: {{ toJson .Values | quote }}, version: {{ .Chart.Version }}}
{{- if .Values.hook }}
---
apiVersion: v1
kind: Pod
metadata: {name: {{ .Release.Name }}-{{ .Values.hook }}, annotations: {helm.sh/hook: {{ .Values.hook }}}}
spec: {restartPolicy: Never, containers: [{name: hook, image: hook}]}
{{- end }}
{{- if .Values.invalid }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: Not_Valid}
{{- end }}
`;

/** The chart `demo`, which shows its values in a ConfigMap. The value `hook` adds a pod to wait for, and `invalid` a failure. */
export function demoChart(version = '1.0.0', files: Record<string, string> = {}): Buffer {
  const parent = mkdtempSync(join(helmDirectory, 'chart-'));
  mkdirSync(join(parent, 'demo/templates'), { recursive: true });
  const all = {
    'Chart.yaml': `{apiVersion: v2, name: demo, version: ${version}}`,
    'templates/all.yaml': template,
    ...files,
  };
  for (const [name, text] of Object.entries(all)) writeFileSync(join(parent, 'demo', name), text);
  return execFileSync('tar', ['-czC', parent, 'demo']);
}
