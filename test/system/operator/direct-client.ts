// A client that sends its transaction straight to the orderers. A gateway would tell them its peer's height, which protects the chain.
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { EnvelopeView } from '@heddle/api/ledger'
import { Envelope } from '@heddle/api/model'
import { createGateway } from '@heddle/client/host'
import { HeddleError } from '@heddle/sdk'
import { CHANNEL, type Node } from './layout.ts'
import type { World } from './world.ts'

const ENDORSE_TIMEOUT_MS = 3_000
const RETRY_DELAY_MS = 100

/** Returns a signed transaction that no orderer has seen; undefined if it cannot be endorsed now. */
export async function unsentEnvelope({ gateways, layout }: World): Promise<EnvelopeView | undefined> {
  const { peer } = gateways.find((each) => each.peer !== undefined) ?? {}
  if (peer === undefined) return undefined
  const { gateway } = peer.host
  let envelope: EnvelopeView | undefined
  const submit: typeof gateway.submit = async ({ payload, signature }) => {
    envelope = new EnvelopeView(Envelope.encode({ payload, signature }))
  }
  const connection = Object.assign(Object.create(gateway), { endorse: gateway.endorse.bind(gateway), submit })
  const options = { channel: CHANNEL, timeouts: { endorse: ENDORSE_TIMEOUT_MS } }
  const contract = createGateway(connection, layout.client(peer.organization), options).contract('notes')
  try {
    await (await contract.newProposal('put', randomUUID()).endorse()).submit()
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
  }
  return envelope
}

/** Offers an envelope to all orderers, until one has ordered it or the time is up. */
export async function broadcastDirectly(world: World, envelope: EnvelopeView | undefined, timeout: number): Promise<void> {
  const signal = AbortSignal.timeout(timeout)
  const broadcast = async ({ orderer }: Node) => orderer!.api.broadcast(CHANNEL, envelope!, signal)
  while (!signal.aborted) {
    if (envelope !== undefined && (await Promise.any(world.orderers.map(broadcast)).catch(() => undefined))) return
    await pause(RETRY_DELAY_MS)
  }
}
