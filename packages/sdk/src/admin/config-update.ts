import { HeddleError } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { EnvelopeView } from '@heddle/api/ledger'
import type { ConfigSignature } from '@heddle/api/model'
import { ConfigEnvelope, ConfigUpdateEnvelope, Payload, SignatureHeader } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Random } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { configUpdateEnvelope, signConfigUpdate } from '@heddle/core/internal/channel/update/sign-update'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { isOutdated } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { broadcastInTurn } from '@heddle/core/internal/gateway/broadcast/broadcast-in-turn'
import type { ChannelConnection } from './connection.ts'
import { CONFIG_BLOCK_TIMEOUT_MS, CONFIG_UPDATE_TIMEOUT_MS, LOST_RESPONSE_TIMEOUT_MS } from './limits.ts'
import { poll } from './poll.ts'

const NONCE_BYTES = 24

/** An encoded ConfigUpdate with the signatures of the administrators who agree to it. */
export interface SignedUpdate {
  readonly update: Uint8Array
  readonly signatures: readonly ConfigSignature[]
}

/** Adds the signatures of administrators to an update, in place of their earlier ones. */
export async function signUpdate(
  { update, signatures }: SignedUpdate,
  signers: readonly Signer[],
  random: Random,
): Promise<SignedUpdate> {
  const isReplaced = ({ signatureHeader }: ConfigSignature): boolean =>
    signers.some(({ identity }) => Buffer.compare(identity, SignatureHeader.decode(signatureHeader).creator) === 0)
  const added = await Promise.all(signers.map((signer) => signConfigUpdate(update, signer, random.bytes(NONCE_BYTES))))
  return { update, signatures: [...signatures.filter((each) => !isReplaced(each)), ...added] }
}

/** Returns the envelope in which `submitter` sends an update to the orderers. */
export async function updateEnvelope(
  { update, signatures }: SignedUpdate,
  submitter: Signer,
  { clock, random }: Pick<ChannelConnection, 'clock' | 'random'>,
): Promise<EnvelopeView> {
  const seed = { timestamp: clock.now(), nonce: random.bytes(NONCE_BYTES) }
  return new EnvelopeView(await configUpdateEnvelope(update, signatures, submitter, seed))
}

/**
 * Has a config update ordered, and returns the number of its block. Unless an orderer names that block, the ledger decides: the update
 * may be committed although a response was lost, or although it was refused because another administrator has sent it too.
 *
 * @param current the config that the update applies to
 * @param isBlockWithheld whether the connection will not get the block. An update that an orderer has accepted then has the result 0.
 * @throws the error of an orderer. Its duty is `ask-status` if the update may yet be committed.
 */
export async function submitUpdate(
  connection: ChannelConnection,
  current: ChannelConfig,
  envelope: EnvelopeView,
  isBlockWithheld = false,
): Promise<number> {
  const { clock, channel } = connection
  // An unresponsive orderer must not block all later updates of the channel.
  const send = (orderer: BroadcastEndpoint, onUnresponsive: () => void) =>
    withTimeout(clock, CONFIG_UPDATE_TIMEOUT_MS, (signal) => orderer.broadcast(envelope, signal, onUnresponsive), { hold: true })
  const outcome = await broadcastInTurn(await connection.orderers(current), send, (each) => !isOutdated(each, current.sequence))
  if (outcome.status === 'ordered' && (outcome.ordered.blockNumber > 0 || isBlockWithheld)) return outcome.ordered.blockNumber
  if (outcome.status === 'unavailable') throw outcome.decisive?.error

  const waitMs = { ordered: CONFIG_BLOCK_TIMEOUT_MS, unknown: LOST_RESPONSE_TIMEOUT_MS, refused: 0 }[outcome.status]
  const { configUpdate } = ConfigUpdateEnvelope.decode(envelope.data)
  const blockNumber = await poll(connection, waitMs, () => findUpdate(connection, current, configUpdate))
  if (blockNumber !== undefined) return blockNumber
  const cause = outcome.status === 'ordered' ? undefined : outcome.decisive?.error
  if (cause instanceof HeddleError) throw cause
  const reason = cause === undefined ? 'the orderers accepted it, but its block has not arrived' : messageOf(cause)
  const message = `it is not known whether the update of channel ${channel} is committed: ${reason}`
  throw new OrderError('ORDER_OUTCOME_UNKNOWN', message, { channel }, { cause })
}

/** Returns the number of the block that applied an encoded ConfigUpdate to `base` or to a later config; undefined if there is none. */
export async function findUpdate(
  connection: Pick<ChannelConnection, 'configBlocksAfter'>,
  base: ChannelConfig,
  update: Uint8Array,
): Promise<number | undefined> {
  for await (const block of connection.configBlocksAfter(base)) {
    const { lastUpdate } = ConfigEnvelope.decode(block.envelope(0).data)
    const applied = lastUpdate && ConfigUpdateEnvelope.decode(Payload.decode(lastUpdate.payload).data).configUpdate
    if (applied !== undefined && Buffer.compare(applied, update) === 0) return block.number
  }
  return undefined
}
