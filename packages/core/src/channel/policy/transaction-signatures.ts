import type { IdentityProvider } from '@heddle/api'
import type { SignatureFormat, SignatureVerifier } from '@heddle/api/identity'

/** The parts of an identity provider that check the signatures of transactions. */
export type FormatProvider = SignatureVerifier & Pick<IdentityProvider, 'signatureFormat'>

/** The part of a channel config that enables a signature format. Undefined stands for a proposal without a channel. */
type Enabling = { readonly capabilities: { readonly channel: ReadonlySet<string> } } | undefined

/** One verifier for each provider, so that the components of a node share its cache. */
const formats = new WeakMap<FormatProvider, { readonly format: SignatureFormat; readonly verifier: SignatureVerifier }>()

/** Returns the provider's signature format and this node's verifier for it, if a config enables the format. */
export function enabledFormat(provider: FormatProvider, config: Enabling) {
  if (provider.signatureFormat === undefined) return undefined
  let found = formats.get(provider)
  if (found === undefined) {
    const format = provider.signatureFormat()
    found = { format, verifier: format.verifier(provider) }
    formats.set(provider, found)
  }
  return config?.capabilities.channel.has(found.format.capability) === true ? found : undefined
}

/** Returns what checks the signatures of proposals, endorsements and transactions under a config. All others go to the provider itself. */
export function transactionVerifier(provider: FormatProvider, config: Enabling): SignatureVerifier {
  return enabledFormat(provider, config)?.verifier ?? provider
}
