import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { Orderers } from '@heddle/api/model'
import type { ConsenterInfo } from '@heddle/api/ordering-service'
import type { ChannelConfig } from '../config/channel-config.ts'
import { memberOf } from '../policy/signed-data.ts'

/**
 * Checks that an update keeps a BFT channel in the BFT form, with consenters that can still form a quorum, and that it
 * gives no other channel that form without changing the consensus type. Orderers check this; peers do not.
 *
 * @throws ConfigUpdateError CONFIG_UPDATE_BAD_CONSENTERS
 */
export function checkConsenters(current: ChannelConfig, next: ChannelConfig): void {
  const [before, after] = [current.ordering, next.ordering]
  const sameType = before.consensusType === after.consensusType
  if (after.quorum > 0) {
    if (sameType && before.quorum === 0)
      throw refusal(`the consensus type ${after.consensusType} does not use a consenter mapping`)
    checkMapping(before.consenters, next)
  } else if (next.consenters.length === 0) {
    if (sameType && before.quorum > 0) throw refusal(`the consensus type ${after.consensusType} needs a consenter mapping`)
  } else if (before.quorum > 0 || Buffer.compare(encodedMapping(current), encodedMapping(next)) !== 0) {
    throw refusal(
      'a consenter mapping needs the channel capability V3_0, and a BlockValidation policy that requires exactly a quorum of its identities; change both with configEdits.setConsenterMapping',
    )
  }
}

function checkMapping(before: readonly ConsenterInfo[], { ordering, membership, organizations }: ChannelConfig): void {
  const { consenters, quorum } = ordering
  if (consenters.some(({ id }) => id === 0) || new Set(consenters.map(({ id }) => id)).size < consenters.length)
    throw refusal('consenter ids must be distinct and greater than 0')
  // The holder of a shared key would have several votes.
  if (new Set(consenters.map(({ identity }) => consenterKey(identity))).size < consenters.length)
    throw refusal('two consenters have the same key')
  let valid = 0
  for (const { id, mspId, identity } of consenters) {
    if (!organizations.orderer.some((each) => each.mspId === mspId))
      throw refusal(`consenter ${id} belongs to ${mspId}, which is not an orderer organization of the channel`)
    if (memberOf(membership, identity) !== undefined) valid++
    // A current consenter may be revoked before it is removed.
    else if (!before.some((each) => each.id === id && Buffer.compare(each.identity, identity) === 0))
      throw refusal(`the certificate of consenter ${id} is not valid in ${mspId}`)
  }
  if (valid < quorum)
    throw refusal(`only ${valid} consenters would have a valid certificate, and a block needs ${quorum} signatures`)
}

function encodedMapping({ consenters }: ChannelConfig): Uint8Array {
  return Orderers.encode({ consenterMapping: consenters })
}

function refusal(message: string): ConfigUpdateError {
  return new ConfigUpdateError('CONFIG_UPDATE_BAD_CONSENTERS', message)
}
