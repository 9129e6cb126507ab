// What the honest members must still be able to do.
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Config } from '@heddle/api/model'
import { connect } from '@heddle/client'
import { configEdits } from '@heddle/sdk/admin'
import { eventually } from '../support/halt.ts'
import { type Arena, keyOf } from './attacker.ts'
import { resistRemoval } from './config-attacks.ts'
import { broadcast, signUpdate, updateOf } from './config-updates.ts'
import { CHAINCODE, CHANNELS, PRIVATE, SHARED } from './consortium.ts'

/** An honest client commits, with one gRPC call for each step, on both channels. It also writes the secret where Mallory must not see it. */
export async function checkCommits(arena: Arena, secret: string, when: string): Promise<void> {
  const { name, network, services, peer } = arena.rng.pick(arena.honest)
  const identity = network.organization(name).identity('client')
  using gateway = await connect({ address: services.address(peer.name)!, tls: false }, { identity, session: false })
  const transient = { value: Buffer.from(secret) }
  for (const [channel, call, options] of [
    [SHARED, 'put', { arguments: ['note'] }],
    [SHARED, 'hide', { arguments: ['secret'], transient }],
    [PRIVATE, 'put', { arguments: ['secret'], transient }],
  ] as const) {
    const contract = gateway.channel(channel).contract(CHAINCODE)
    await eventually('liveness', `${name} cannot commit on channel ${channel} ${when}`, () =>
      contract.submit(call, options).catch((error: Error & { code?: string }) => {
        arena.count(`honest retry after ${error.code}`)
        throw error
      }),
    )
    arena.count('honest commits')
  }
}

/** An honest client of Buyer's peer commits through `connect()`. It needs a session for that, and its later statuses are pushed. */
export async function checkSessionCommits(arena: Arena, when: string): Promise<void> {
  const [{ network, services, peer }] = arena.honest
  const identity = network.organization('Buyer').identity('client')
  await using gateway = await connect({ address: services.address(peer.name)!, tls: false }, { identity })
  const contract = gateway.channel(SHARED).contract(CHAINCODE)
  for (let i = 0; i < 3; i++)
    await eventually('liveness', `Buyer cannot commit over gRPC ${when}`, () =>
      contract.submit('put', 'note').catch((error: Error & { code?: string }) => {
        arena.count(`honest retry after ${error.code}`)
        throw error
      }),
    )
}

/** Every honest node reaches the same height, with the same blocks and validation results, can be discovered, and has not halted. */
export async function checkAgreement(arena: Arena): Promise<void> {
  const { honest } = arena
  const orderers = honest.flatMap(({ network }) => network.orderers)
  for (const channel of CHANNELS)
    await eventually('agreement', `the honest nodes disagree on channel ${channel}`, async () => {
      const heights = [...honest.map(({ peer }) => peer), ...orderers].map((node) => node.height(channel))
      if (new Set(heights).size > 1) throw new Error(`their heights are ${heights.join(', ')}`)
      const tips = await Promise.all(honest.map(({ peer }) => peer.block(channel, heights[0]! - 1)))
      const hashes = honest.map(({ peer }, i) => `${Buffer.from(tips[i]!.hash()).toString('hex')} ${peer.commitHash(channel)}`)
      if (new Set(hashes).size > 1) throw new Error(`the hashes are ${hashes.join(' and ')}`)
    })
  await eventually('discovery', 'discovery does not list the honest peers', async () => {
    const found = (await honest[0].peer.api.discovery.peers(SHARED)).map(({ identity }) => identity.mspId)
    if (!honest.every(({ mspId }) => found.includes(mspId))) throw new Error(`it lists ${found.join(', ')}`)
  })
  await eventually('readiness', 'an honest node is not ready', async () => {
    for (const node of [...honest.map(({ peer }) => peer), ...orderers])
      for (const { channel, halted } of node.status().channels)
        if (halted !== undefined) throw new Error(`${node.name} has halted on channel ${channel}: ${halted.message}`)
  })
}

/** Buyer revokes the stolen key with its own signature, after which the key cannot write. */
export async function checkRevocation(arena: Arena): Promise<void> {
  const { attacker, honest } = arena
  const channel = honest[0].network.channel(SHARED)
  await eventually('revocation', 'Buyer cannot revoke a key', () => channel.revoke('Buyer', 'stolen', { signedBy: ['Buyer'] }))
  if ((await broadcast(arena, await attacker.envelope(0, SHARED, new Uint8Array(1), attacker.stolen))).isOrdered)
    arena.violation('revocation', 'a revoked key can still write')
  arena.count('revocations')
}

/** The honest members sign Mallory's removal, and submit it after Mallory has had its turn. */
export async function checkRemoval(arena: Arena): Promise<void> {
  const { attacker, honest } = arena
  const channel = honest[0].network.channel(SHARED)
  const remove = (config: Config): Config => {
    const consenter = channel.config.ordering.consenters.find(({ mspId }) => mspId === 'MalloryMSP')
    const edited = configEdits.removeOrganization(config, 'application', 'Mallory')
    return consenter
      ? configEdits.removeOrganization(configEdits.removeConsenter(edited, consenter.id), 'orderer', 'Mallory')
      : edited
  }
  const admins = honest.map(({ name, network }) => keyOf(network.organization(name).identity('admin')))
  const removal = await signUpdate(updateOf(arena, remove), admins, admins[0]!)
  await resistRemoval(arena)
  await eventually('removal', 'the honest members cannot remove Mallory', async () => {
    if (!channel.config.membership.mspIds.includes('MalloryMSP')) return
    const { isOrdered, info } = await broadcast(arena, removal)
    if (!isOrdered) throw new Error(info)
  })
  if ((await broadcast(arena, await attacker.envelope(0, SHARED, new Uint8Array(1), attacker.admin))).isOrdered)
    arena.violation('removal', 'Mallory can still write after its removal')
  arena.count('removals')
}

/** The secret is neither in a response to the attacker nor in the files of Mallory's nodes. It is in those of an honest peer. */
export async function checkPrivacy(arena: Arena, secret: string): Promise<void> {
  const { attacker, mallory, honest } = arena
  if (attacker.received.some((bytes) => Buffer.from(bytes).includes(secret)))
    arena.violation('privacy', 'a response to Mallory contains a private value')
  const leaked = await findIn(mallory.folder, secret)
  if (leaked !== undefined) arena.violation('privacy', `Mallory has a private value in ${leaked}`)
  if ((await findIn(honest[0].folder, secret)) === undefined) arena.violation('privacy', 'the search does not find stored values')
}

async function findIn(folder: string, text: string): Promise<string | undefined> {
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    // A running node may delete a file meanwhile.
    if (entry.isFile() && (await readFile(path).catch(() => Buffer.alloc(0))).includes(text)) return path.slice(folder.length + 1)
  }
  return undefined
}
