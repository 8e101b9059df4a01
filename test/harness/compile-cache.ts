/** For a program that gets an environment of its own: it starts faster with the runner's compile cache. */
export const compileCache = { NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] };
