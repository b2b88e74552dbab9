// Calls to a production cluster, which requires a client certificate and a token.
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";

/** Root's password, and the paths of its TLS files. */
export interface Root {
  cacert: string;
  cert: string;
  key: string;
  password: string;
}

/** Sends a POST with root's certificate, which `fetch` cannot present. */
export async function postWithCertificate(root: Root, url: string, body: string, headers: Record<string, string>): Promise<Response> {
  const tls = { ca: readFileSync(root.cacert), cert: readFileSync(root.cert), key: readFileSync(root.key) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: "POST", headers, ...tls }, resolve).on("error", reject).end(body);
  });
  return new Response(await text(response), { status: response.statusCode ?? 500 });
}
