import { suggestion } from '@heddle/api/internal/config/nearest'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'

/** Returns the error for a name that the network does not have, with the nearest known name as a suggestion. */
export function unknownName(kind: string, name: string, known: Iterable<string>): NetworkError {
  const names = [...known]
  return new NetworkError('NETWORK_UNKNOWN_NAME', `there is no ${kind} '${name}'${suggestion(name, names)}`, { name, names })
}
