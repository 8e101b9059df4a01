import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** A temporary directory of plug-ins, removed when the test ends. */
export class PluginDirectory {
  readonly root: string = mkdtempSync(join(tmpdir(), 'balsa-plugins-'));
  readonly path: string = join(this.root, 'plugins');

  constructor(t: { teardown(handler: () => void): void }, files: Readonly<Record<string, string | Buffer>> = {}) {
    mkdirSync(this.path, { mode: 0o755 });
    t.teardown(() => rmSync(this.root, { recursive: true, force: true }));
    for (const [name, content] of Object.entries(files)) this.write(name, content);
  }

  /** Atomically, so that a test never meets a half-written file by chance. */
  write(name: string, content: string | Buffer): void {
    const [path, temporary] = [join(this.path, name), join(this.root, 'new')];
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    writeFileSync(temporary, content, { mode: 0o644 });
    renameSync(temporary, path);
  }

  remove(name: string): void {
    rmSync(join(this.path, name));
  }
}

/** Returns a plug-in that validates ConfigMaps. `top` is its line 2, `validate` begins in line 4, and `body` is line 5. */
export const validator = (
  body: string,
  top = '',
  fields = '',
): string => `import { configmaps, definePlugin, type ConfigMap } from 'balsa/sdk';
${top}
export default definePlugin({ ${fields} admission: { resources: [configmaps],
  async validate(map: ConfigMap, context) {
    ${body}
  },
} });
`;
