// Loaded before a test on the shipped stack. That runs without tsx, so nothing reads `paths` in tsconfig.json.
import { registerHooks } from 'node:module';

const ourTap = import.meta.resolve('./tap.ts');
registerHooks({ resolve: (specifier, context, next) => next(specifier === 'tap' ? ourTap : specifier, context) });
