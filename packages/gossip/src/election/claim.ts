import type { Signer } from '@heddle/api/identity'
import { GossipError } from '../errors.ts'
import { MAX_CLOCK_SKEW_MS } from '../limits/limits.ts'
import { LeaderClaim, Signed } from '../wire/messages.ts'

const DOMAIN = 'heddle/gossip/leader/1'
const PREFIX = Buffer.from(`${DOMAIN}\n`)

/** A leadership claim, signed with the MSP key of `identity`. */
export interface ClaimStatement {
  /** SerializedIdentity. */
  readonly identity: Uint8Array
  /** The node name, for display only. */
  readonly node: string
  readonly madeAt: number
  readonly resigns: boolean
}

export async function createClaim(
  signer: Signer,
  channel: string,
  about: { readonly node: string; readonly madeAt: number; readonly resigns: boolean },
): Promise<Signed> {
  const statement = LeaderClaim.encode({ domain: DOMAIN, channel, identity: signer.identity, ...about })
  return { statement, signature: await signer.sign(signedBytes(statement)) }
}

/**
 * Decodes a claim. The caller must check its signature and the organization of its identity.
 *
 * @throws GossipError GOSSIP_BAD_MESSAGE, or GOSSIP_REFUSED for a stale claim or one for another channel
 */
export function readClaim(signed: Signed, channel: string, now: number): ClaimStatement {
  let read: LeaderClaim
  try {
    read = LeaderClaim.decode(signed.statement)
  } catch (cause) {
    throw new GossipError('GOSSIP_BAD_MESSAGE', 'cannot decode a leadership claim', {}, { cause })
  }
  const { domain, identity, node, madeAt, resigns } = read
  if (domain !== DOMAIN || node.length > 256 || identity.length > 16 * 1024 || typeof madeAt !== 'number')
    throw new GossipError('GOSSIP_BAD_MESSAGE', 'the leadership claim is malformed or has the wrong domain', { domain })
  // Neighbors that share several channels send the claims of all of them over one stream.
  if (read.channel !== channel) throw new GossipError('GOSSIP_REFUSED', 'the leadership claim is for another channel')
  if (Math.abs(now - madeAt) > MAX_CLOCK_SKEW_MS)
    throw new GossipError('GOSSIP_REFUSED', "the leadership claim is stale, or the peers' clocks differ", { madeAt, now })
  return { identity, node, madeAt, resigns }
}

/** Returns the bytes that a claim's signature covers. */
export function signedBytes(statement: Uint8Array): Uint8Array {
  return Buffer.concat([PREFIX, statement])
}
