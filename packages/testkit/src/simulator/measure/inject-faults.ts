import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, Metadata, SignatureHeader } from '@heddle/api/model'
import { verifyBlockAfter } from '@heddle/sdk/testing'
import { keyedHashProvider } from '../../ordering-conformance/keyed-hash-identity.ts'
import { toleratedFaults } from '../byzantine/plan.ts'
import type { SimNode } from '../sim-node.ts'
import type { SimWorld } from '../world.ts'
import type { MeasuredFault } from './experiment.ts'
import type { Machines } from './machines.ts'

/** How many times slower the cores and the disk of a slow node are. */
const SLOWNESS = 20
const LOST_SHARE = 0.02
/** A part of the content of every simulated transaction. */
const FILLER = '.'.repeat(16)
/** The generator polynomial of CRC-32, as bytes. XOR with it leaves any CRC-32 of the data as it was: a checksum stops no attacker. */
const CRC_NEUTRAL = [0x41, 0x06, 0x71, 0xdb, 0x01]

/** Returns the node that leads now. Without a leader among the orderers, as with Kafka, it is the first. */
export function leaderOf(world: SimWorld): SimNode {
  return world.node(world.hooks.leader?.() ?? '') ?? world.nodes[0]!
}

/** Starts lasting faults, and returns the nodes that they strike. Each fault of a follower strikes another one, while there is one. */
export function injectFaults(world: SimWorld, machines: Machines, faults: readonly MeasuredFault[], leader: SimNode): SimNode[] {
  const followers = world.nodes.filter((node) => node !== leader)
  return faults.flatMap((fault) => {
    const victim = fault.endsWith('follower') ? followers.pop() : leader
    return victim === undefined ? [] : injectFault(world, machines, fault, victim)
  })
}

function injectFault(world: SimWorld, machines: Machines, fault: MeasuredFault, victim: SimNode): readonly SimNode[] {
  const { network, nodes, plan } = world
  const followers = nodes.filter((node) => node !== victim)
  switch (fault) {
    case 'crashed-leader':
    case 'crashed-follower':
      victim.end(false)
      return [victim]
    case 'slow-leader':
    case 'slow-follower':
      machines.of(victim).slowness = victim.disk.slowness = SLOWNESS
      return [victim]
    case 'message-loss':
      network.traits = { ...network.traits, loss: LOST_SHARE }
      return []
    case 'partition': {
      // The leader's side is the largest that the fault model can do without.
      const spare = plan.byzantine === undefined ? Math.floor((nodes.length - 1) / 2) : toleratedFaults(nodes.length)
      const side = [victim, ...followers].slice(0, Math.max(1, spare))
      for (const { name } of side)
        for (const other of nodes.filter((node) => !side.includes(node))) {
          network.cut(name, other.name)
          network.cut(other.name, name)
        }
      return side
    }
    case 'malicious-leader': {
      // It tells half of the others that a transaction has other content, in whatever format the protocol sends that.
      const deceived = followers.slice(0, Math.ceil(followers.length / 2)).map(({ name }) => name)
      machines.of(victim).tamper = (to, message) => {
        const at = deceived.includes(to) ? (message as Buffer).indexOf(FILLER) : -1
        if (at >= 0) for (const [i, bits] of CRC_NEUTRAL.entries()) message[at + i]! ^= bits
      }
      return [victim]
    }
  }
}

/** Lets an orderer sign a rival of the last block, and reports a violation if the check of a peer accepts it. */
export async function offerRivalBlock(world: SimWorld, { name, signer }: SimNode): Promise<void> {
  const { block, metadata: value } = world.checker.agreed.at(-1)!
  const { number, previousHash } = block.header
  const unsigned = Block.create(block.number, previousHash, [world.clients.create(0).bytes])
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce: new Uint8Array(24) })
  const signature = await signer.sign(Buffer.concat([value, signatureHeader, unsigned.headerBytes()]))
  const signatures = Metadata.encode({ value, signatures: [{ signatureHeader, signature }] })
  const rival = unsigned.withMetadata({ [BlockMetadataIndex.SIGNATURES]: signatures })
  if ((await verifyBlockAfter(rival, previousHash, false, world.checker.config, keyedHashProvider)) !== 'bad')
    world.violate('agreement', `peers accept another block ${number} that only ${name} has signed`)
}
