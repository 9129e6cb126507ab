// How long the signatures of an identity plugin may be. None of this decides whether a transaction is valid.

/** The size that every codec allows, whatever the plugin declares. */
export const DEFAULT_SIGNATURE_BYTES = 1024

/** The most that a plugin may declare. A message with one signature and its signer's identity then fits in 64 KiB. */
export const MAX_SIGNATURE_BYTES = 32 * 1024

/** Returns the size that codecs allow for each signature of an identity provider. */
export function signatureLimit({ maxSignatureBytes = 0 }: { readonly maxSignatureBytes?: number }): number {
  return Math.max(maxSignatureBytes, DEFAULT_SIGNATURE_BYTES)
}

/** Returns what a limit that is made for signatures of the default size must add for each signature of this size. */
export function extraSignatureBytes(signatureBytes = 0): number {
  return Math.max(0, signatureBytes - DEFAULT_SIGNATURE_BYTES)
}
