// Streaming calls of the JSON gateway over plain HTTP, which answers with one JSON message per line.
import { inWords, refusalOf, send, user } from "./api";

/** Yields the lines of the response as they arrive. Throws if the call is rejected or the connection breaks. */
export async function* streamLines(method: string, requests: object[], signal: AbortSignal): AsyncGenerator<string> {
  const response = await send(method, requests.map((request) => JSON.stringify(request)).join("\n"), user.value, signal);
  if (!response.ok || response.body === null) throw refusalOf(response.status, await response.text());
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let line = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const [first = "", ...rest] = chunk.value.split("\n");
    line += first;
    for (const next of rest) {
      yield line;
      line = next;
    }
  }
}

/** Returns the message in a line, or throws the error that ends the stream. */
export function resultOf<R>(line: string): R {
  const { result, error } = JSON.parse(line) as { result?: R; error?: { message?: string } };
  if (result === undefined) throw new Error(inWords(error?.message ?? "unexpected response"));
  return result;
}
