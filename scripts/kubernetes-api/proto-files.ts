/** The number and the type of each field of a message, by the field's name. */
export type Message = ReadonlyMap<string, { readonly n: number; readonly w: string }>;

/** Returns the messages of a generated.proto by their full names. Throws at a line that go-to-protobuf is not known to write. */
export function parseProto(file: string, text: string): Map<string, Message> {
  const messages = new Map<string, Message>();
  let packageName: string | undefined;
  let fields: Map<string, { n: number; w: string }> | undefined;
  const code = text.replace(/\/\/.*|\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ''));
  for (const [index, line] of code
    .split('\n')
    .map((one) => one.trim())
    .entries()) {
    const [, declared] = /^package ([\w.]+);$/.exec(line) ?? [];
    const [, message] = /^message (\w+) \{$/.exec(line) ?? [];
    const [, type, field, number] = /^(?:optional |repeated )?(map<.+>|[\w.]+) (\w+) = (\d+);$/.exec(line) ?? [];
    if (declared) packageName = declared;
    else if (message && packageName && !fields) {
      fields = new Map();
      messages.set(`${packageName}.${message}`, fields);
    } else if (type && field && fields) fields.set(field, { n: Number(number), w: type });
    else if (line === '}' && fields) fields = undefined;
    else if (!/^$|^(syntax|import|option|reserved) /.test(line))
      throw new Error(`${file}:${index + 1}: cannot read "${line}"`);
  }
  if (fields !== undefined) throw new Error(`${file} ends inside a message`);
  return messages;
}
