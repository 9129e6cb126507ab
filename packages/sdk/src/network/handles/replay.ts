import { randomUUID } from 'node:crypto'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { systemClock } from '@heddle/api/utilities'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type { ChaincodeDefinition } from '@heddle/core/internal/config/definition'
import { RunningDefinitions } from '@heddle/core/internal/endorse/running-definitions'
import { TransactionSimulator } from '@heddle/core/internal/endorse/simulator'
import { withTimeLimit } from '@heddle/core/internal/lifecycle/running/time-limit'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { indexesOf } from '../../compose/plugins/chaincode-indexes.ts'
import { resolveChaincode } from '../../config/resolve-config.ts'
import type { InspectedLedger } from '../../inspect/inspected-ledger.ts'
import { LedgerInspector } from '../../inspect/ledger-inspector.ts'
import { openOfflineLedger } from '../../inspect/offline-ledger.ts'
import {
  findCall,
  type ReplayCode,
  type ReplayResult,
  type ReplaySetup,
  replayTransaction,
} from '../../inspect/replay/replay-transaction.ts'
import type { NetworkComponents } from '../components.ts'
import { unknownName } from '../unknown-name.ts'

/** The options of `channel.replay`. */
export interface ReplayOptions {
  /** Other code to run, by chaincode name. It is not deployed. Default: the peer's code of the version that endorsed the transaction. */
  readonly chaincodes?: Readonly<
    Record<string, Pick<ChaincodeDefinition, 'chaincode' | 'module' | 'export' | 'project' | 'server' | 'runtime' | 'version'>>
  >
  /** The transient data of the call, which the ledger never has. A typed contract takes the JSON text of each value. */
  readonly transient?: Readonly<Record<string, string | Uint8Array>>
  /** The ledger to read in place of the channel's: the folder of a Heddle or Fabric peer, or the result of `openOfflineLedger`. */
  readonly ledger?: string | InspectedLedger
  /** The peer of this process whose code and private data are used. Default: one of the creator's organization, if there is one. */
  readonly peer?: string
  /** In milliseconds of real time. Default: 30,000. */
  readonly timeout?: number
}

/** Chooses the peer, the ledger and the code of a replay. See `NetworkChannel.replay`. */
export async function replayOnPeer(
  { nodes, channels, config, organizations }: Pick<NetworkComponents, 'nodes' | 'channels' | 'config' | 'organizations'>,
  first: PeerChannel,
  transactionId: string,
  options: ReplayOptions,
): Promise<ReplayResult> {
  const { chaincodes = {}, timeout = DEFAULTS['chaincodes.timeout'].value } = options
  await using opened =
    typeof options.ledger === 'string'
      ? await openOfflineLedger(options.ledger, undefined, transactionId, organizations.provider)
      : undefined
  const given = typeof options.ledger === 'string' ? opened : options.ledger
  const peers = nodes.channelPeers(first.channel)
  const named = peers.find(({ node }) => node === options.peer)
  if (options.peer !== undefined && named === undefined)
    throw unknownName(
      'peer',
      options.peer,
      peers.map(({ node }) => node),
    )
  // A peer that has pruned, or joined by a snapshot, lacks the earlier blocks.
  const holders: PeerChannel[] = []
  for (const each of named ? [named] : peers) {
    const held: InspectedLedger = given ?? each.ledger
    const at = await held.transaction(transactionId)
    if (at !== undefined && at.blockNumber >= (held.first ?? 0) && at.blockNumber < held.height) holders.push(each)
  }
  const transient = new Map(Object.entries(options.transient ?? {}).map(([key, value]) => [key, Buffer.from(value)]))
  const searched = given ?? (holders[0] ?? named ?? first).ledger
  const foundCall = await findCall(searched, transactionId, transient)
  const peer = holders.find(({ mspId }) => mspId === foundCall.creator.mspId) ?? holders[0] ?? first
  const ledger = given ?? peer.ledger
  const loaded = new Map<string, ReplayCode>()
  const code: ReplaySetup['code'] = async (name, version) => {
    const otherVersion = chaincodes[name]?.version ?? version
    const found = loaded.has(name)
      ? { ...loaded.get(name)!, ...(otherVersion !== version && { otherVersion }) }
      : await deployedCode(peer, name, version)
    return found && { ...found, instance: withTimeLimit(found.instance, name, timeout, systemClock) }
  }
  try {
    for (const [name, definition] of Object.entries(chaincodes)) {
      // With a misspelled name, the deployed code would run and the change would seem to make no difference.
      const defined = (await LedgerInspector.of(ledger).chaincodes()).map((each) => each.name)
      if (!defined.includes(name)) throw unknownName('chaincode', name, defined)
      const own = nodes.peers.get(peer.node)!.chaincodes
      const deployed = own.list.findLast((each) => each.name === name)
      const runtime = definition.chaincode ? 'inline' : deployed?.runtime
      // Builds are cached by version.
      const settings = { ...(runtime && { runtime }), ...definition, version: `replay-${randomUUID()}`, channels: [peer.channel] }
      const chaincode = resolveChaincode(name, { ...settings, indexes: deployed?.indexes ?? [] }, channels.members, config.base)
      loaded.set(name, { indexes: await indexesOf(chaincode, config.base), instance: await own.instantiate(chaincode) })
    }
    const call = ledger === searched ? foundCall : await findCall(ledger, transactionId, transient)
    return await replayTransaction(transactionId, { ledger, transient, call, code })
  } finally {
    for (const { instance } of loaded.values()) await instance.close()
  }
}

async function deployedCode(peer: PeerChannel, name: string, version: string): ReturnType<ReplaySetup['code']> {
  const simulator = new TransactionSimulator(await peer.ledger.rawView())
  const current = await new RunningDefinitions(peer.channel, peer.mspId)
    .find(simulator, name)
    .catch((error: unknown) => (error instanceof ChaincodeError ? undefined : Promise.reject(error)))
    .finally(() => simulator.release())
  const wanted = current?.version === version ? current : { name, version, sequence: 0, packageId: undefined }
  const exact = peer.chaincodes.find(wanted)
  if (exact !== undefined) return { instance: exact, indexes: peer.chaincodes.indexesOf(wanted) }
  const instance = current && peer.chaincodes.find(current)
  return instance && { instance, indexes: peer.chaincodes.indexesOf(current!), otherVersion: current!.version }
}
