// Signs that a ledger was written with another identity plugin than a tool has. A folder cannot be asked which one: it may be forged, and
// would then choose the code that verifies it.

import type { IdentityProvider } from '@heddle/api'
import { BlockRefused } from '@heddle/api/dissemination'
import { IdentityError, type SignedData } from '@heddle/api/identity'
import { type Block } from '@heddle/api/ledger'
import { decoded } from '@heddle/api/model'
import { blockSignatures } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { VerifyError } from './errors.ts'

/** Returns whether a provider cannot read the MSPs of a config. */
export function isUnreadableMsp(error: unknown): boolean {
  return error instanceof IdentityError || (error instanceof Error && isUnreadableMsp(error.cause))
}

/**
 * Returns whether a block looks as if another scheme had signed it: the provider accepts no signature of its orderers, and either does not
 * know their kind of key or rejects the first transaction's signature too. Damage to one signature does not have that effect.
 */
export async function hasOtherScheme(block: Block, config: ChannelConfig, provider: IdentityProvider): Promise<boolean> {
  const signed = signaturesOf(block, config)
  if (signed.length === 0 || (await acceptsAny(signed, provider))) return false
  if (signed.every(({ identity }) => provider.keyOf(identity) === undefined)) return true
  const first = decoded(() => {
    const { creator, payload, signature } = block.envelope(0)
    return { identity: creator, data: payload, signature }
  })
  return first !== undefined && !(await acceptsAny([first], provider))
}

/** Returns whether a provider accepts any signature of a block's orderers. */
export function acceptsBlockSignature(block: Block, config: ChannelConfig, provider: IdentityProvider): Promise<boolean> {
  return acceptsAny(signaturesOf(block, config), provider)
}

export function pluginMissing(reason: string): VerifyError {
  return new VerifyError('VERIFY_IDENTITY_PLUGIN_MISSING', `the ledger seems to need another identity plugin: ${reason}`)
}

function signaturesOf(block: Block, config: ChannelConfig): readonly SignedData[] {
  try {
    return blockSignatures(block, config)
  } catch (error) {
    if (error instanceof BlockRefused) return []
    throw error
  }
}

async function acceptsAny(signed: readonly SignedData[], provider: IdentityProvider): Promise<boolean> {
  const items = signed.flatMap(({ identity, data, signature }) => {
    const key = provider.keyOf(identity)
    return key === undefined ? [] : { key, data, signature }
  })
  return (await provider.verifyAll(items)).includes(true)
}
