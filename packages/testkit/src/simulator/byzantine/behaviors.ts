// The behaviors that need no knowledge of a protocol's message format.

import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, Metadata, OrdererBlockMetadata } from '@heddle/api/model'
import { keyedHashSigner } from '../../ordering-conformance/keyed-hash-identity.ts'
import { headerBytes } from '../chain-checker.ts'
import type { EnvelopeRecord } from '../envelope.ts'
import type { Phase } from '../hooks.ts'
import type { OrderingSubject } from '../subject.ts'
import { badBatches, reconfigure } from './bad-batches.ts'
import { type Attack, type Behavior, type Behaviors, type FaultyProcess, includes, isProposal, othersOf } from './behavior.ts'
import { parseSignedBlock, type SignedBlock } from './block-signature.ts'
import { falseAnswers } from './false-answers.ts'
import { isConsenter, remove } from './reconfiguration.ts'

const MAX_REMEMBERED_MESSAGES = 200

/** Returns the built-in behaviors together with those of a subject. */
export function behaviorsOf(subject: Pick<OrderingSubject, 'behaviors'>): Behaviors {
  return { ...leaders, ...badBatches, ...voters, ...servers, ...falseAnswers, ...subject.behaviors }
}

/** Returns whether a message is in this phase, or in any. If the subject cannot describe messages, half of them are. */
function isInPhase({ world, rng }: Attack, message: Uint8Array, phase?: Phase): boolean {
  if (world.hooks.describe === undefined) return rng.chance(0.5)
  const position = world.hooks.describe(message)
  return position !== undefined && (phase === undefined || position.phase === phase)
}

/** A node that sends the selected messages to no node, or with `toSome`, to a fixed part of the nodes. */
function withholding(selects: (attack: Attack, message: Uint8Array) => boolean, toSome: boolean): Behavior {
  return {
    start(attack) {
      const others = attack.rng.shuffle(othersOf(attack))
      const favored = others.slice(0, toSome ? attack.rng.int(0, others.length - 1) : 0)
      return {
        send(to, message, pass) {
          if (favored.includes(to) || !selects(attack, message)) pass(message)
          else attack.count()
        },
      }
    },
  }
}

/** A node that signs something other than the block that it claims to sign. */
function missigning(alter: (signed: SignedBlock, attack: Attack) => Partial<Pick<SignedBlock, 'value' | 'der'>>): Behavior {
  return {
    start: (attack) => ({
      sign(message) {
        const signed = parseSignedBlock(message)
        if (signed === undefined) return message
        attack.count()
        const { value, signer, der } = { ...signed, ...alter(signed, attack) }
        return Buffer.concat([value, signer, der])
      },
    }),
  }
}

/** A node that answers deliver requests falsely. It cuts off honest nodes for a while, so that they have to catch up. */
function serving(
  deliver: (blocks: AsyncIterable<Uint8Array>, signal: AbortSignal, attack: Attack) => AsyncIterable<Uint8Array>,
): Behavior {
  return {
    start(attack) {
      const { world, rng, timeoutMs } = attack
      const { network, scheduler } = world
      attack.every(2 * timeoutMs, () => {
        if (world.healed) return
        const { name } = rng.pick(world.honest)
        for (const other of world.names) network.cut(other, name)
        scheduler.after(timeoutMs / 2, undefined, () => {
          if (!world.healed) for (const other of world.names) network.heal(other, name)
        })
        world.clients.send()
      })
      return { deliver: (blocks, signal) => deliver(blocks, signal, attack) }
    },
  }
}

const victim = keyedHashSigner('ClientMSP', 'client', 'victim')
const favorite = keyedHashSigner('ClientMSP', 'client', 'favorite')

/** A leader that ignores the envelopes of one client, and meanwhile keeps busy this many times per round timeout. */
function censoring(times: number, keepBusy: (attack: Attack, process: FaultyProcess) => unknown): Behavior {
  return {
    leads: true,
    start(attack) {
      const { world } = attack
      let censored: EnvelopeRecord | undefined
      attack.every(attack.timeoutMs / times, (process) => {
        if (!attack.isLeader) return
        if (censored?.state !== 'waiting' && !world.healed) censored = world.clients.sendAs(victim, 0)
        if (censored?.state === 'waiting' && censored.blocks.length === 0) keepBusy(attack, process)
      })
      return {
        receive(_from, message) {
          if (!attack.isLeader || !includes(message, victim.identity)) return true
          attack.count()
          return false
        },
      }
    },
  }
}

const leaders: Behaviors = {
  'mute leader': { leads: true, ...withholding(() => true, false) },
  // It still sends heartbeats. Fabric issue 4545.
  'frozen leader': { leads: true, ...withholding(isInPhase, false) },
  'proposal to a subset': { leads: true, ...withholding((attack, message) => isInPhase(attack, message, 'proposal'), true) },

  'slow leader': {
    leads: true,
    start: (attack) => ({
      send(_to, message, pass) {
        if (isProposal(attack, message)) {
          attack.count()
          attack.world.scheduler.after(attack.timeoutMs * attack.rng.between(0.6, 1.3), undefined, () => pass(message))
        } else pass(message)
      },
    }),
  },

  // It orders other envelopes all the time, so a timer that any block resets never expires.
  'censoring leader': censoring(3, ({ world, node }) => world.clients.sendAs(favorite, 0, node)),
  // Its config blocks come faster than heartbeats, and each makes the others check their envelopes again.
  'config blocks back to back': censoring(6, (attack, process) => reconfigure(attack, process).catch(() => {})),
}

const voters: Behaviors = {
  'withheld votes': withholding((attack, message) => isInPhase(attack, message, 'vote'), true),
  'withheld commits': withholding((attack, message) => isInPhase(attack, message, 'commit'), true),
  'withheld seals': withholding((attack, message) => isInPhase(attack, message, 'seal'), true),

  'seal with a wrong parent': missigning(({ header }, { rng }) => ({
    der: headerBytes({ header: { ...header, previousHash: rng.bytes(32) } }),
  })),
  'seal with a wrong last config': missigning(({ value, header }) => ({
    value: OrdererBlockMetadata.encode({ ...OrdererBlockMetadata.decode(value), lastConfig: { index: header.number + 1 } }),
  })),
  // The added field 15 is unknown, so the metadata decodes to the same message.
  'seal of another encoding': missigning(({ value }) => ({ value: Buffer.concat([value, Uint8Array.of(0x78, 0)]) })),

  // It sends the messages of any node, round and config as its own.
  'replayed messages': {
    start(attack) {
      const { rng } = attack
      const heard: Uint8Array[] = []
      attack.every(attack.timeoutMs / 4, () => {
        for (let i = 0; i < 5 && heard.length > 0; i++) {
          attack.send(rng.pick(othersOf(attack)), rng.pick(heard))
          attack.count()
        }
      })
      return {
        overhear(_from, message) {
          if (heard.length < MAX_REMEMBERED_MESSAGES && isInPhase(attack, message)) heard.push(message.slice())
        },
      }
    },
  },

  'corrupted messages': {
    start: (attack) => ({
      send(_to, message, pass) {
        const { rng } = attack
        if (rng.chance(0.5)) {
          pass(message)
          return
        }
        attack.count()
        const bytes = new Uint8Array(message)
        bytes[rng.int(0, bytes.length - 1)]! ^= 1 << rng.int(0, 7)
        pass(rng.pick([bytes, bytes, bytes.subarray(0, rng.int(0, bytes.length)), Buffer.concat([message, rng.bytes(100)])]))
      },
    }),
  },

  'votes after removal': {
    start(attack) {
      const { world, node } = attack
      remove(world, node)
      return {
        overhear(_from, message) {
          if (isConsenter(world, node) || !isInPhase(attack, message)) return
          attack.count()
          attack.send(attack.rng.pick(othersOf(attack)), message)
        },
      }
    },
  },
}

const servers: Behaviors = {
  'stalled delivery': serving(async function* (blocks, signal, attack) {
    for await (const block of blocks) {
      if (attack.rng.chance(0.7)) break
      yield block
    }
    attack.count()
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }))
  }),

  // biome-ignore lint/correctness/useYield: the stream ends as if the node had no blocks
  'withheld blocks': serving(async function* (_blocks, _signal, attack) {
    attack.count()
  }),

  'forged blocks': serving(async function* (blocks, _signal, attack) {
    for await (const bytes of blocks) {
      attack.count()
      yield forgeBlock(Block.decode(bytes), attack).encode()
    }
  }),
}

/** Returns a block with other envelopes, or with one signature repeated in place of a quorum. */
function forgeBlock(block: Block, { rng }: Attack): Block {
  const { header, data, metadata } = block
  if (rng.chance(0.5)) {
    const forged = [...data, ...data]
    return Block.of(rng.chance(0.5) ? header : Block.create(header.number, header.previousHash, forged).header, forged, metadata)
  }
  const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
  return block.withMetadata({
    [BlockMetadataIndex.SIGNATURES]: Metadata.encode({ value, signatures: signatures.map(() => signatures[0]!) }),
  })
}
