import { NetworkError } from '@heddle/api/internal/ports/network-errors'

/** Returns the error for an edit that cannot be made. Its message starts with the option, which `heddle channel update` has as a flag. */
export function badEdit(option: string, given: string, why: string, cause?: unknown): NetworkError {
  return new NetworkError('NETWORK_BAD_ARGUMENT', `${option} ${given}: ${why}`, { option, given }, { cause })
}
