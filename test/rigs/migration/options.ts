export const wholeNumbers = (options: object, ...names: string[]): number[] =>
  names.map((name) => {
    if (!/^\d+$/.test(options[name])) throw new Error(`--${name} takes a whole number`);
    return Number(options[name]);
  });
