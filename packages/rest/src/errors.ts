import { errorFamily } from '@heddle/api/utilities'

/** The REST gateway rejected a request, or could not start. */
export class RestError extends errorFamily('RestError', {
  REST_BAD_REQUEST: {
    duty: 'fix-input',
    meaning: 'The HTTP request is malformed, too large or incomplete. The message names the field.',
  },
  REST_UNAUTHENTICATED: { duty: 'fix-input', meaning: 'The request has no bearer token, or an unknown one.' },
  REST_FORBIDDEN: {
    duty: 'fix-input',
    meaning:
      "The caller's identity may not do this. Raw state needs an administrator of the peer's organization, and private values a member of the collection. A relay passes only what its options list.",
  },
  REST_BAD_ORIGIN: {
    duty: 'fix-config',
    meaning:
      'The Host or Origin header names a site that the server does not expect. If it is yours, add it to `hosts` or `origins`.',
  },
  REST_NOT_FOUND: { duty: 'fix-input', meaning: 'The route, channel, block, transaction or key does not exist on this peer.' },
  REST_IDEMPOTENCY_KEY_REUSED: {
    duty: 'fix-input',
    meaning:
      'The idempotency key belongs to a transaction with another function, other arguments or other transient data. Use a new key for each operation.',
  },
  REST_OVERLOADED: {
    duty: 'retry',
    meaning: "The caller has used its share of the server's event streams, or of its memory for requests and unread responses.",
  },
  REST_INTERNAL: { duty: 'tell-operator', meaning: "The request failed unexpectedly. The cause is in the server's log." },
  REST_BAD_OPTIONS: {
    duty: 'fix-config',
    meaning: 'The options of the server are unsafe or incomplete. The message says what to change.',
  },
  REST_LISTEN_FAILED: {
    duty: 'fix-config',
    meaning: 'The server cannot listen on its address. Another process may be using the port.',
  },
}) {}

/** @throws RestError REST_NOT_FOUND if the value is undefined */
export function found<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new RestError('REST_NOT_FOUND', `${what.slice(0, 300)} was not found`)
  return value
}
