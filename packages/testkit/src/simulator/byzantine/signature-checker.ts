import { type Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, IdentifierHeader, Metadata, SerializedIdentity, SignatureHeader } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/sdk/testing'
import { isSignedBy } from '../../ordering-conformance/keyed-hash-identity.ts'
import { headerBytes } from '../chain-checker.ts'
import type { SimContext } from '../context.ts'
import type { SimNode } from '../sim-node.ts'
import { parseSignedBlock } from './block-signature.ts'
import { quorumOf, toleratedFaults } from './plan.ts'

const text = (...parts: Uint8Array[]): string => Buffer.concat(parts).toString('latin1')

/**
 * Checks that signatures prove finality. A peer accepts any q signatures, wherever they were collected, so an adversary
 * can pool all that honest nodes ever created and add f of its own. Only the decided block of a height may reach q.
 */
export class SignatureChecker {
  private readonly world: SimContext
  /** For each height and each signed metadata and header, the honest identities that signed it. */
  private readonly pool = new Map<number, Map<string, Set<string>>>()

  constructor(world: SimContext) {
    this.world = world
  }

  /** Records bytes that a node signs, whether or not it sends the signature. */
  signed(node: SimNode, identity: Uint8Array, message: Uint8Array): void {
    const { faulty, forgetful } = this.world.plan.byzantine!
    // A node that loses its disk forgets its votes, so it counts among the f.
    if (faulty.includes(node.index) || forgetful.includes(node.index)) return
    const signed = parseSignedBlock(message)
    if (signed === undefined) return
    const { number } = signed.header
    const candidates = this.pool.get(number) ?? new Map<string, Set<string>>()
    const key = text(signed.value, signed.der)
    this.pool.set(number, candidates.set(key, (candidates.get(key) ?? new Set<string>()).add(text(identity))))
    this.world.count('block signatures pooled')
    this.checkPool(number)
  }

  /** Checks a block that an honest node has stored. Each copy has its own set of signatures. */
  stored(node: string, block: Block): void {
    const config = this.world.checker.configBefore(block.number)
    if (config === undefined) return
    const consenters = identitiesOf(config)
    const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
    const der = headerBytes(block)
    const signers = new Set<string>()
    for (const { signatureHeader, identifierHeader, signature } of signatures) {
      const hasCreator = signatureHeader.length > 0
      const signer = hasCreator
        ? text(SignatureHeader.decode(signatureHeader).creator)
        : consenters.get(IdentifierHeader.decode(identifierHeader).identifier)
      if (signer === undefined || ![...consenters.values()].includes(signer)) continue
      const data = Buffer.concat([value, hasCreator ? signatureHeader : identifierHeader, der])
      if (isSignedBy(Buffer.from(signer, 'latin1'), data, signature)) signers.add(signer)
    }
    const quorum = quorumOf(consenters.size)
    if (signers.size < quorum)
      this.world.violate('quorum signatures', `block ${block.number} of ${node} has ${signers.size} valid signers of ${quorum}`)
    // The config of the next height is known only now.
    for (const number of [block.number, block.number + 1]) this.checkPool(number)
  }

  private checkPool(number: number): void {
    const { checker } = this.world
    const config = checker.configBefore(number)
    const candidates = this.pool.get(number)
    if (config === undefined || candidates === undefined) return
    const consenters = [...identitiesOf(config).values()]
    const final = new Set<string>()
    for (const [key, signers] of candidates) {
      const honest = consenters.filter((identity) => signers.has(identity)).length
      if (honest + toleratedFaults(consenters.length) >= quorumOf(consenters.length)) final.add(key)
    }
    const decided = checker.agreed[number]
    if (decided !== undefined) final.add(text(decided.metadata, headerBytes(decided.block)))
    if (final.size > 1)
      this.world.violate('pooled signatures', `honest signatures and f forged ones make ${final.size} blocks ${number} final`)
  }
}

/** Returns the SerializedIdentity of each consenter, by id. */
function identitiesOf({ consenters }: ChannelConfig): Map<number, string> {
  return new Map(
    consenters.map(({ id, mspId, identity }) => [id, text(SerializedIdentity.encode({ mspid: mspId, idBytes: identity }))]),
  )
}
