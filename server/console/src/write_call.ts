// Calls that change the store, and whose outcome may stay unknown.
import { call, Refused, Unreachable } from "./api";

/** Makes the call. After a timeout or a lost connection, the error says that the change may still take effect. */
export async function writeCall<R>(method: string, request: object): Promise<R> {
  try {
    return await call<R>(method, request);
  } catch (error) {
    const isUnknown = error instanceof Unreachable || (error instanceof Refused && /timed out|deadline exceeded/i.test(error.message));
    throw isUnknown ? new Error(`${error.message} The change may still take effect.`) : error;
  }
}
