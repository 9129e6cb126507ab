import type { Plugin } from '@heddle/api'
import { definePlugin, type SignatureFormat } from '@heddle/api/identity'
import { wrapPort } from '@heddle/api/utilities'
import { BatchSigner } from './batch-signer.ts'
import { BatchVerifier } from './batch-verifier.ts'

/** Batched signatures. A client passes this as its `signatureFormat`, and a channel enables it by its `capability`. */
export const batchedFormat: SignatureFormat = Object.freeze<SignatureFormat>({
  capability: 'BATCHED_SIGNATURES_V1',
  signer: (ordinary) => new BatchSigner(ordinary),
  verifier: (ordinary) => new BatchVerifier(ordinary),
})

/** The options of {@link batchedSignatures}. */
export interface BatchedSignaturesOptions {
  /** The identity plugin that has the members and makes the ordinary signatures, in any form of the setting `identity`. Default: `x509`. */
  readonly identity?:
    | string
    | Plugin<'identity', never>
    | { readonly use: string | Plugin<'identity', never>; readonly options?: object }
}

/** Adds {@link batchedFormat} to another identity plugin. Nothing changes on a channel until it has the format's capability. */
export const batchedSignatures = definePlugin<'identity', BatchedSignaturesOptions>({
  name: '@heddle/batched-signatures',
  provides: 'identity',
  capabilities: { verifies: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      identity: { default: 'x509', description: 'The identity plugin that makes and checks the ordinary signatures.' },
    },
  },
  wraps: ({ identity = 'x509' }) =>
    typeof identity === 'object' && identity !== null && 'use' in identity
      ? { use: identity.use, options: { ...identity.options } }
      : { use: identity, options: {} },
  create: (_context, _options, wrapped) => wrapPort(wrapped!, { signatureFormat: () => batchedFormat }),
})

export default batchedSignatures
