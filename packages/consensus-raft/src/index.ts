import {
  type Consenter,
  raftConsenterOf as consenterOf,
  definePlugin,
  etcdraftMetadata,
  orderingFromLeader,
  type PluginContext,
  setAside,
} from '@heddle/consensus-kit'
import { RaftLogError } from './errors.ts'
import { WriteAheadLog } from './log/write-ahead-log.ts'
import { certificateKey, certificateOf, metadataOf } from './membership/consenters.ts'
import { checkMetadata } from './membership/metadata-rules.ts'
import { decodeMessage } from './messages/message.ts'
import { DEFAULTS, optionsSchema, type RaftOptions, type ResolvedRaftOptions } from './options.ts'
import { RaftError } from './ordering/errors.ts'
import { RaftOrdering } from './ordering/raft-ordering.ts'
import { generationOf } from './recovery/exclusion.ts'

export { addRaftConsenter as addConsenter } from '@heddle/consensus-kit'
export { RaftLogError } from './errors.ts'
export { removeConsenter, replaceCertificate } from './membership/edit-consenters.ts'
export type { RaftOptions } from './options.ts'
export { RaftError } from './ordering/errors.ts'

/** Folder on the node's disk for the write-ahead log of all its channels. */
const FOLDER = 'raft'

/**
 * Crash-fault-tolerant ordering with Raft, embedded in the ordering nodes. A cluster of 2f + 1 nodes tolerates f
 * failures without losing acknowledged envelopes. On the ledger it appears as Fabric's `etcdraft`.
 */
export const raft = definePlugin<'ordering', RaftOptions>({
  name: '@heddle/consensus-raft',
  provides: 'ordering',
  capabilities: { consensusType: 'etcdraft', faultModel: 'crash', simulable: true, nodes: { min: 1 }, addsLearners: true },
  options: optionsSchema,
  nodeFolders: () => [FOLDER],
  check: (_, options) => void resolveOptions(options),
  create: (context, options) => createConsenter(context, options),
  genesisMetadata(nodes, options) {
    const { electionTimeout, heartbeat, maxInflightBlocks, snapshotInterval } = resolveOptions(options)
    // Fabric expresses both intervals in whole ticks.
    const tick = greatestCommonDivisor(electionTimeout, heartbeat)
    return etcdraftMetadata(nodes.map(consenterOf), {
      tickInterval: `${tick}ms`,
      electionTick: electionTimeout / tick,
      heartbeatTick: heartbeat / tick,
      maxInflightBlocks,
      snapshotIntervalSize: snapshotInterval,
    })
  },
})

export default raft

/** @throws RaftError RAFT_BAD_OPTIONS */
function resolveOptions(options: RaftOptions): ResolvedRaftOptions {
  const all = { ...DEFAULTS, ...options, bootstrap: options.bootstrap ?? DEFAULTS.bootstrap }
  const { electionTimeout, heartbeat, submitTimeout, outcomeTimeout } = all
  if (heartbeat >= electionTimeout)
    throw new RaftError(
      'RAFT_BAD_OPTIONS',
      `heartbeat (${heartbeat} ms) must be below electionTimeout (${electionTimeout} ms)`,
      all,
    )
  if (submitTimeout > outcomeTimeout)
    throw new RaftError(
      'RAFT_BAD_OPTIONS',
      `submitTimeout (${submitTimeout} ms) must not exceed outcomeTimeout (${outcomeTimeout} ms)`,
      all,
    )
  return all
}

function createConsenter({ node, environment }: PluginContext, options: RaftOptions): Consenter {
  const all = resolveOptions(options)
  let log: WriteAheadLog | undefined
  let wasDamaged = false
  const consenter = orderingFromLeader({
    ...all,
    async start() {
      const open = () => WriteAheadLog.open({ environment, folder: FOLDER, owner: node }, { segmentBytes: all.segmentBytes })
      log = await open().catch(async (error: unknown) => {
        wasDamaged = isDamage(error)
        if (!wasDamaged) throw error
        // After a crash from here on, a channel that has not recorded the loss finds its log missing, which is safe too.
        await setAside(environment, FOLDER, error)
        return open()
      })
    },
    async stop() {
      const open = log
      log = undefined
      await open?.close()
    },
    driver: (pipeline) => new RaftOrdering({ pipeline, log: () => log!, wasDamaged, bootstrap: all.bootstrap }),
    validateMetadata: checkMetadata,
    generationOf: (_config, tip) => generationOf(tip),
    isConsenter(config, identity) {
      const own = certificateOf(identity)
      return metadataOf(config).consenters.some(({ clientTlsCert }) => certificateKey(clientTlsCert) === own)
    },
  })
  return { ...consenter, decodeMessage: readableMessage }
}

function isDamage(error: unknown): boolean {
  return error instanceof RaftLogError && ['RAFT_LOG_CORRUPT', 'RAFT_LOG_LOST'].includes(error.code)
}

/** A diagram's arrow already says who sends a message to whom. */
function readableMessage(genesisHash: Uint8Array, bytes: Uint8Array): object | undefined {
  const read = decodeMessage(genesisHash, bytes, bytes.length)
  if (typeof read === 'string') return undefined
  return read.kind === 'raft' ? { ...read.message, from: undefined, to: undefined, incarnation: undefined } : read
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b)
}
