import { InputError, readTextFile } from '../../apimachinery/text-file.ts';

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/** Removes quotes and a trailing comment. A `#` or `;` inside quotes or within a word is part of the value. */
function bareValue(text: string): string {
  const quoted = /^(["'])(.*?)\1\s*(?:[#;].*)?$/.exec(text);
  return quoted?.[2] ?? text.replace(/(?:\s[#;]|^[#;]\s).*/, '').trimEnd();
}

/**
 * Reads the profile `default` of an AWS credentials file; the line `[default]` may be absent. No other source of credentials is
 * ever asked. Throws InputError, which never quotes the file.
 */
export function readCredentials(file: string, content: string = readTextFile(file)): S3Credentials {
  const values = new Map<string, { value: string; line: number }>();
  let profile = 'default';
  for (const [index, text] of content.split('\n').entries()) {
    const line = text.trim();
    if (line === '' || /^[#;]/.test(line)) continue;
    const at = line.indexOf('=');
    const section = /^\[(.*?)\]\s*(?:[#;].*)?$/.exec(line)?.[1];
    if (section !== undefined) profile = section.trim();
    else if (at === -1) throw new InputError(file, index + 1, 'expected name = value');
    else if (profile === 'default')
      values.set(line.slice(0, at).trim().toLowerCase(), {
        value: bareValue(line.slice(at + 1).trim()),
        line: index + 1,
      });
  }
  const sessionToken = values.get('aws_session_token');
  if (sessionToken?.value)
    throw new InputError(file, sessionToken.line, 'aws_session_token is not supported: use a long-term access key');
  const required = (name: string): string => {
    const { value, line } = values.get(name) ?? {};
    if (!value) throw new InputError(file, line, `the profile default has no ${name}`);
    return value;
  };
  return { accessKeyId: required('aws_access_key_id'), secretAccessKey: required('aws_secret_access_key') };
}
