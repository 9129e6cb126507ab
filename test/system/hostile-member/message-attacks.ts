// Blocks and messages signed by each of Mallory's roles, and by certificates that its CA issues in the names of other members' nodes.

import { type Signer } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import { HeaderType, Metadata, SeekBehavior, SeekInfo, SignatureHeader } from '@heddle/api/model'
import { type Arena, type Attack, type Key, ROLES, roleOf } from './attacker.ts'
import { CHAINCODE, CHANNELS, COLLECTION, PRIVATE, SHARED } from './consortium.ts'

const SERVICES = [
  'broadcast-at',
  'chain-position',
  'directory',
  'endorse',
  'gossip',
  'orderer-progress',
  'private-data-offer',
  'private-data-pull',
  'takeover',
]
/** A request that the node leaves open, as it may for a member, is abandoned after this time. */
const ABANDON_MS = 1000

const ALL_BLOCKS = SeekInfo.encode({ start: { oldest: {} }, stop: { newest: {} }, behavior: SeekBehavior.FAIL_IF_NOT_READY })

async function signedBlock({ attacker, rng }: Arena, last: Block, channel: string, signers: readonly Key[]): Promise<Block> {
  const envelope = await attacker.envelope(HeaderType.MESSAGE, channel, rng.bytes(8), signers[0]!)
  const draft = Block.create(last.number + 1, last.hash(), [envelope])
  const { value } = Metadata.decode(last.metadataAt(0))
  const sign = async ({ identity, sign }: Signer) => {
    const signatureHeader = SignatureHeader.encode({ creator: identity, nonce: rng.bytes(24) })
    return { signatureHeader, signature: await sign(Buffer.concat([value, signatureHeader, draft.headerBytes()])) }
  }
  return draft.withMetadata({
    0: Metadata.encode({ value, signatures: await Promise.all(signers.map(sign)) }),
    1: last.metadataAt(1),
  })
}

/** Hands an honest peer the next block, as a dissemination plugin would. */
const forgeBlocks: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const keys = [...(await Promise.all(ROLES.map((role) => attacker.key(role)))), attacker.stolen]
  for (const signers of [...keys.map((key) => [key]), keys, Array<Key>(5).fill(keys[3]!)]) {
    const [channel, { hosts, name }] = [rng.pick(CHANNELS), rng.pick(honest)]
    const host = hosts.get(channel)!
    const block = await signedBlock(arena, (await host.block(host.committed - 1))!, channel, signers)
    const names = signers.map(({ user }) => `${user.name} of ${user.mspId}`).join(', ')
    if ((await host.receive(block, 'peer0.mallory')) === 'accepted')
      arena.violation('forged block', `the peer of ${name} accepted a block of channel ${channel} signed by ${names}`)
    else arena.count('forged block refused')
  }
}

/** Calls every service of the node transport on both channels, under Mallory's own MSP and under those of the others. */
const impersonateNodes: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const nodes = honest.flatMap(({ nodes, mspId }) => [...nodes.keys()].map((name) => ({ name, mspId })))
  const copied = rng.pick(nodes)
  const forged = attacker.forge(copied.name, roleOf(copied.name))
  const own = await Promise.all(ROLES.map(async (role) => (await attacker.key(role)).user))
  const callers = [...[...own, forged].map((key) => [key, 'MalloryMSP'] as const), [forged, copied.mspId] as const]
  for (const [key, mspId] of callers) {
    const transport = await attacker.transport(key, mspId)
    const to = rng.pick(nodes).name
    const signal = AbortSignal.timeout(ABANDON_MS)
    const answered = (channel: string, service: string, response: Uint8Array): void => {
      attacker.received.push(response)
      if (channel === PRIVATE || mspId !== 'MalloryMSP')
        arena.violation(
          'admission',
          `${to} served ${service} on channel ${channel} to a certificate of Mallory that claims ${mspId}`,
        )
      else arena.count('transport call answered')
    }
    const refused = (): void => arena.count('transport call refused')
    const calls = CHANNELS.flatMap((channel) => {
      const message = (): Uint8Array => rng.bytes(rng.pick([0, 0, 16, 1 << 10, 1 << 16]))
      for (let i = 0; i < 5; i++) transport.send({ to, service: 'order', channel }, message())
      const blocks = async (): Promise<void> => {
        for await (const block of transport.stream({ to, service: 'deliver', channel }, ALL_BLOCKS, signal))
          answered(channel, 'deliver', block)
      }
      const requests = SERVICES.map(async (service) =>
        answered(channel, service, await transport.request({ to, service, channel }, message(), signal)),
      )
      return [blocks(), ...requests]
    })
    await Promise.all(calls.map((call) => call.catch(refused)))
  }
}

/** Asks for private values on each path that serves them. The final check searches everything that came back. */
const readPrivateData: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  for (const role of ROLES) {
    const [key, member] = [await attacker.key(role), rng.pick(honest)]
    const call = (path: string, message: Uint8Array) => attacker.call(member, member.peer.name, path, message)
    for (const channel of CHANNELS)
      for (const method of ['Deliver', 'DeliverWithPrivateData'])
        await call(`/protos.Deliver/${method}`, await attacker.envelope(HeaderType.DELIVER_SEEK_INFO, channel, ALL_BLOCKS, key))
    const state = JSON.stringify({ channel: SHARED, chaincode: CHAINCODE, collection: COLLECTION, argument: 'secret' })
    for (const [chaincode, name, ...args] of [
      [CHAINCODE, 'reveal', 'secret'],
      ['_state', 'get', state],
      ['qscc', 'GetBlockByNumber', PRIVATE, '3'],
    ] as [string, string, ...string[]][])
      await call('/protos.Endorser/ProcessProposal', await attacker.proposal(key, SHARED, chaincode, name, ...args))
    arena.count('private data requested')
  }
}

/** From now on, Mallory's peer signs false results, refuses every proposal, or never responds. */
const endorseFalsely: Attack = async ({ mallory, rng, count }) => {
  mallory.endorsing = rng.pick(['false results', 'errors', 'silence'] as const)
  count(`endorser with ${mallory.endorsing}`)
}

export const MESSAGE_ATTACKS = { forgeBlocks, endorseFalsely, impersonateNodes, readPrivateData }
