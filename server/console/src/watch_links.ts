// The two kinds of connection that carry the page's watches.
import { memberUrl, user } from "./api";
import { streamLines } from "./gateway_stream";

export interface Link {
  /** Returns false if the link cannot carry further requests, so that a new link is needed. */
  send: (request: object) => boolean;
  /** The listener is not called after this. */
  close: () => void;
}

export interface LinkListener {
  /** Returns the requests that the link starts with. */
  requests: () => object[];
  onMessage: (text: string) => void;
  onClose: () => void;
}

export function openSocket(listener: LinkListener): Link {
  // A WebSocket has no custom headers, so the gateway takes the token from the list of protocols.
  const socket = new WebSocket(memberUrl("v3/watch").replace(/^http/, "ws"), user.value === null ? [] : ["Bearer", user.value.token]);
  socket.onopen = () => {
    for (const request of listener.requests()) socket.send(JSON.stringify(request));
  };
  socket.onmessage = (message) => listener.onMessage(String(message.data));
  socket.onclose = listener.onClose;
  return {
    send: (request) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(request));
      return true; // otherwise onopen sends the current requests
    },
    close: () => {
      socket.onmessage = socket.onclose = null;
      socket.close();
    },
  };
}

/** Opens one POST request, whose response goes on until the link is closed. */
export function openStream(listener: LinkListener): Link {
  const ending = new AbortController();
  const read = async (): Promise<void> => {
    for await (const line of streamLines("watch", listener.requests(), ending.signal)) {
      if (!ending.signal.aborted) listener.onMessage(line);
    }
  };
  const onEnd = (): void => {
    if (!ending.signal.aborted) listener.onClose();
  };
  read().then(onEnd, onEnd);
  return { send: () => false, close: () => ending.abort() };
}
