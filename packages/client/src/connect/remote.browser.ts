// Takes the place of remote.ts in a browser; see `browser` in package.json.

import { ConnectError } from '../gateway/errors.ts'

export function connectToTarget(): never {
  throw new ConnectError('CONNECT_BAD_ARGUMENT', 'target: a browser cannot call a peer; pass { relay: URL }')
}
