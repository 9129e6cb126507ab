// Config updates as any member can submit them, without the checks that Heddle's own tools make before they sign.
import { randomBytes } from 'node:crypto'
import type { Signer } from '@heddle/api/identity'
import { BroadcastResponse, Config, ConfigUpdate, Status } from '@heddle/api/model'
import { computeConfigUpdate, configUpdateEnvelope, signConfigUpdate } from '@heddle/sdk/host'
import { eventually } from '../support/halt.ts'
import type { Arena } from './attacker.ts'
import { SHARED } from './consortium.ts'

export function currentConfig({ honest }: Arena): Config {
  return Config.decode(Config.encode(honest[0].network.channel(SHARED).config.config))
}

/** Returns the update for an edit of the shared channel, which may change its argument. */
export function updateOf(arena: Arena, edit: (config: Config) => Config | undefined): Uint8Array {
  const copy = currentConfig(arena)
  return ConfigUpdate.encode(computeConfigUpdate(SHARED, currentConfig(arena), edit(copy) ?? copy))
}

export async function signUpdate(update: Uint8Array, signers: readonly Signer[], submitter: Signer): Promise<Uint8Array> {
  const signatures = await Promise.all(signers.map((signer) => signConfigUpdate(update, signer, randomBytes(24))))
  return configUpdateEnvelope(update, signatures, submitter, { timestamp: Date.now(), nonce: randomBytes(24) })
}

/** Broadcasts an envelope to an honest orderer. If it is ordered, this also waits until the honest peers have committed it. */
export async function broadcast(arena: Arena, envelope: Uint8Array): Promise<{ isOrdered: boolean; info: string }> {
  const { attacker, honest } = arena
  const orderer = honest[0].network.orderers[0]!
  const response = await attacker.call(honest[0], orderer.name, '/orderer.AtomicBroadcast/Broadcast', envelope)
  if (response.length === 0) return { isOrdered: false, info: 'no response' }
  const { status, info } = BroadcastResponse.decode(response.subarray(5))
  if (status !== Status.SUCCESS) return { isOrdered: false, info }
  await eventually('liveness', 'the honest peers do not commit an ordered block', async (signal) => {
    for (const { peer } of honest) await peer.reach(SHARED, orderer.height(SHARED)!, signal)
  })
  return { isOrdered: true, info }
}
