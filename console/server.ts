import { type Calls, type Streams, subprotocol } from '../ctl/console/protocol.ts';

/** The session is in localStorage, which belongs to one port. A cookie would be sent to every port of this host. */
const sessionKey = 'balsa-session';

const session = (): string => localStorage.getItem(sessionKey) ?? '';

export const unreachable = 'balsactl console does not answer';

const post = (path: string, secret: string, body?: object): Promise<Response> =>
  fetch(path, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify(body) }).catch(
    () => {
      throw new Error(unreachable);
    },
  );

/** Trades a token for a session, or without one checks the stored session. Rejects if the server does not answer. */
export async function signIn(token?: string): Promise<boolean> {
  const secret = token ?? session();
  if (secret === '') return false;
  const response = await post('/session', secret);
  if (!response.ok) return token !== undefined && signIn();
  localStorage.setItem(sessionKey, ((await response.json()) as { session: string }).session);
  return true;
}

export async function callServer<Name extends keyof Calls>(
  name: Name,
  request: Calls[Name]['request'],
): Promise<Calls[Name]['reply']> {
  const response = await post(`/calls/${name}`, session(), request);
  const reply = await response.json();
  if (!response.ok) throw new Error(reply.error);
  return reply;
}

export interface StreamListener<Message> {
  message(message: Message, isFirst: boolean): void;
  /** `lost`: the connection broke. Otherwise the server has ended the stream. */
  end(how: { lost: boolean; error?: string }): void;
}

export interface Stream {
  send(message: object): void;
  /** The listener hears nothing after this. */
  close(): void;
}

export function openStream<Name extends keyof Streams>(
  name: Name,
  query: Streams[Name]['query'],
  listener: StreamListener<Streams[Name]['message']>,
): Stream {
  const parameters = new URLSearchParams(Object.entries(query).map(([key, value]) => [key, String(value)]));
  const socket = new WebSocket(`ws://${location.host}/streams/${name}?${parameters}`, [
    subprotocol,
    session() || 'none',
  ]);
  const unsent: string[] = [];
  let isFirst = true;
  const close = (): void => {
    socket.onmessage = null;
    socket.onclose = null;
    socket.close();
  };
  socket.binaryType = 'arraybuffer';
  socket.onopen = () => {
    for (const text of unsent.splice(0)) socket.send(text);
  };
  socket.onclose = () => listener.end({ lost: true, error: unreachable });
  socket.onmessage = ({ data }) => {
    const message = typeof data === 'string' ? JSON.parse(data) : data;
    if (message.end === true) {
      close();
      listener.end({ lost: false, error: message.error });
    } else listener.message(message, isFirst);
    isFirst = false;
  };
  return {
    close,
    send(message) {
      if (socket.readyState === WebSocket.CONNECTING) unsent.push(JSON.stringify(message));
      if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
    },
  };
}

/** As `openStream`, and opens it again whenever the connection breaks. Returns the function that ends it. */
export function followStream<Name extends keyof Streams>(
  name: Name,
  query: Streams[Name]['query'],
  listener: StreamListener<Streams[Name]['message']>,
): () => void {
  let stream: Stream;
  let timer: number | undefined;
  const open = (): void => {
    stream = openStream(name, query, {
      message: listener.message,
      end(how) {
        if (how.lost) timer = setTimeout(open, 1500);
        listener.end(how);
      },
    });
  };
  open();
  return () => {
    clearTimeout(timer);
    stream.close();
  };
}
