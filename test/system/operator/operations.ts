// What the random operator does. An operation may be refused with a typed error, in whatever state it finds the network.
import { setTimeout as pause } from 'node:timers/promises'
import { HeddleError } from '@heddle/sdk'
import { type BackupInfo, configEdits, rebuildState, recoverChannel } from '@heddle/sdk/admin'
import { captureNode, restoreFiles } from '@heddle/sdk/host'
import type { Rng } from '@heddle/testkit/simulator'
import { eventually } from '../support/halt.ts'
import { changeConsenter, peerHeightFor } from './commands.ts'
import type { Consortium } from './consortium.ts'
import { broadcastDirectly, unsentEnvelope } from './direct-client.ts'
import { dropLists } from './fabric-tools.ts'
import { CHANNEL, MEMBERS, type Node, notes, ORDERERS } from './layout.ts'
import type { OperationName, variantOf } from './plan.ts'
import { namesOf, type World } from './world.ts'

type Operation = (world: World, rng: Rng, variant: ReturnType<typeof variantOf>) => Promise<'inapplicable' | undefined | void>

interface Backup {
  readonly info: BackupInfo
  readonly files: readonly { readonly path: string; readonly size: number; readonly chunks: readonly Uint8Array[] }[]
  readonly blocks: readonly string[]
}

const MIGRATION_TIMEOUT_MS = 5_000
const FORK_TIMEOUT_MS = 6_000
const HOUR_MS = 3_600_000
/** Certificates are not valid yet under the first, and have expired under the last. */
const SKEWS_MS = [-HOUR_MS, HOUR_MS, 400 * 24 * HOUR_MS]

/** The latest backup of each node. */
const backups = new Map<string, Backup>()
let serial = 0
let founders: 'original' | 'changing' | 'replaced' = 'original'

class Killed extends Error {}

/** The nodes that a configuration names. Only they can be backed up and rebuilt. */
const configured = (nodes: readonly Node[]): Node[] => nodes.filter(({ name }) => !/^extra|\.guest/.test(name))
const consensusOf = (world: World): string | undefined =>
  world.orderers.flatMap(({ orderer }) => orderer?.status().channels ?? []).toSorted((a, b) => b.height - a.height)[0]
    ?.consensusType

/** Migrates to the other plugin of the plan, or resumes the migration. The command is killed before `killedAt`. */
async function migrate(world: World, killedAt?: string): Promise<void> {
  const { orderers } = world.plan
  const ordering = consensusOf(world) !== 'etcdraft' ? 'raft' : orderers === 1 ? 'solo' : 'bft'
  const onProgress = (step: string): void => {
    if (step === killedAt) throw new Killed()
  }
  await world.channel
    .migrate({ ordering, orderers, allowWeakerFaultModel: true, timeout: MIGRATION_TIMEOUT_MS, onProgress })
    .catch((error: unknown) => (error instanceof Killed ? undefined : Promise.reject(error)))
}

async function backUp(world: World, { name, config }: Node): Promise<Backup> {
  const { info, files: captured } = await captureNode(config, name)
  const files: Backup['files'][number][] = []
  for await (const { path, size, content } of captured) {
    const chunks: Uint8Array[] = []
    for await (const chunk of content) chunks.push(new Uint8Array(chunk))
    files.push({ path, size, chunks })
  }
  const backup = { info, files, blocks: world.record.copyOf(name).slice(0, info.channels[0]!.height) }
  backups.set(name, backup)
  return backup
}

/** Tells stopped orderers to recover, or with `lost: undefined` to cancel that. */
async function requestRecovery(world: World, orderers: readonly Node[], lost: readonly string[] | undefined): Promise<void> {
  const peerHeight = world.plan.layout === 'configtxgen' ? peerHeightFor(world) : undefined
  await recoverChannel(orderers[0]!.config, CHANNEL, {
    orderers: namesOf(orderers),
    lost,
    cancel: lost === undefined,
    peerHeight,
  })
}

/** Stops orderers, tells them to recover, and starts them in any order. */
function recover(world: World, rng: Rng, orderers = world.orderers, before?: () => Promise<void>) {
  return world.offline(rng.shuffle([...orderers]), async () => {
    await before?.()
    // Once all Raft consenters have been told, each gives up its log.
    world.hasLostData ||= orderers.length > 1 && orderers.length === world.orderers.length
    await requestRecovery(world, orderers, [])
  })
}

/** Returns one or more orderers, but not all of several. */
function someOrderers(world: World, rng: Rng): Node[] {
  return rng.shuffle([...world.orderers]).slice(0, rng.int(1, Math.max(1, world.orderers.length - 1)))
}

async function wipeOrderers(world: World): Promise<void> {
  for (const orderer of world.orderers) await world.wipe(orderer)
}

/** Replaces all peers of an organization with new ones. The operator keeps trying while the channel is down. */
async function replacePeers(world: World, organization: string): Promise<void> {
  const consortium = world.layout as Consortium
  const old = world.peers.filter((peer) => peer.organization === organization)
  const added = await consortium.addPeers(
    organization,
    old.map(() => `peer${10 + ++serial}`),
  )
  // Status does not know them until they are listed, so it could not tell the operator to start them.
  await world.reserve(added, async () => {
    await world.startNodes(added)
    await eventually('remedy', `${organization} cannot publish its peers`, () => consortium.publish(organization))
  })
  const { record } = world
  const height = Math.max(...namesOf(old).map((name) => record.height(name)))
  // The height alone would not do, because the new peers may have been given another chain.
  const isReplaced = ({ name }: Node): boolean => {
    const last = Math.min(height, record.height(name)) - 1
    return added.some((peer) => record.hashAt(peer.name, last) === record.hashAt(name, last))
  }
  await eventually('remedy', `the new peers of ${organization} do not catch up`, async () => {
    const heights = world.nodes.map(({ name }) => `${name} ${record.height(name)}`).join(', ')
    if (!old.every(isReplaced)) throw new Error(`they lack block ${height - 1}; cut links: ${world.links}; heights: ${heights}`)
    if (await world.reserve(old, () => world.retire(old))) throw new Error('an old peer is busy')
  })
}

export const OPERATIONS: Record<OperationName, Operation> = {
  migrate: (world) => migrate(world),

  interruptMigration: (world, _rng, { isAfterHandover }) => migrate(world, isAfterHandover ? 'leave-maintenance' : 'hand-over'),

  async abortMigration(world) {
    await migrate(world, 'hand-over')
    await world.channel.migrate({ abort: true, timeout: MIGRATION_TIMEOUT_MS })
  },

  addPeer: (world, rng) => world.network.organization(rng.pick(['Org1', 'Org2'])).addPeer(`extra${++serial}`),

  async replaceConsenter(world, rng) {
    if (world.plan.orderers === 1 || consensusOf(world) !== 'etcdraft') return 'inapplicable'
    const orderer = rng.pick(world.orderers)
    await changeConsenter(world, 'remove', orderer).catch((error: unknown) => {
      if (!(error instanceof HeddleError && /0 consenters/.test(error.message))) throw error
    })
    return changeConsenter(world, 'add', orderer)
  },

  async addOrganization(world) {
    await world.channel.addOrganization(`Guest${++serial}`)
  },

  async removeOrganization(world, rng, variant) {
    if (world.guests.length === 0) await OPERATIONS.addOrganization(world, rng, variant)
    const name = world.guests.at(-1)!
    await world.channel.update((config) => configEdits.removeOrganization(config, 'application', name))
    await world.retire(world.peers.filter(({ organization }) => organization === name))
  },

  async backUp(world, rng) {
    for (const node of rng.shuffle(configured(world.nodes)).slice(0, 3)) await backUp(world, node)
  },

  async restore(world, rng) {
    const saved = world.named([...backups.keys()])
    const node = rng.pick(saved.length > 0 && rng.chance(0.8) ? saved : configured(world.nodes))
    const { info, files, blocks } = backups.get(node.name) ?? (await backUp(world, node))
    await pause(rng.int(0, 500))
    async function* contents(killedAt: number) {
      for (const [i, { path, size, chunks }] of files.entries()) {
        if (i === killedAt) throw new Killed()
        yield { path, size, content: ReadableStream.from(chunks) }
      }
    }
    return world.offline([node], async () => {
      await world.wipe(node)
      if (rng.chance(0.3)) await restoreFiles(node.config, info, contents(rng.int(0, files.length - 1))).catch(() => {})
      await restoreFiles(node.config, info, contents(-1))
      world.record.replace(node.name, blocks)
    })
  },

  loseDisk(world, rng) {
    const node = rng.pick(configured(world.nodes))
    return world.offline([node], () => world.wipe(node))
  },

  /** All orderers lose their disks. They start with or without a recovery, and perhaps get a transaction before the peers start. */
  async loseOrderers(world, rng, { isRecovered, arePeersDown }) {
    const { orderers } = world
    const wipe = () => wipeOrderers(world)
    const replace = () => (isRecovered ? recover(world, rng, orderers, wipe) : world.offline(rng.shuffle([...orderers]), wipe))
    if (!arePeersDown) return replace()
    const envelope = await unsentEnvelope(world)
    return world.offline(rng.shuffle([...world.peers]), async () => {
      await replace()
      await broadcastDirectly(world, envelope, rng.int(500, 1500))
    })
  },

  /** While the peers are down, the operator wrongly tells emptied orderers that the channel is new, and a client sends them a transaction. */
  async fork(world, rng) {
    const { orderers, peers } = world
    const envelope = await unsentEnvelope(world)
    if (envelope === undefined || founders === 'changing') return 'inapplicable'
    return world.offline(rng.shuffle([...peers]), async () => {
      const outcome = await world.offline(orderers, async () => {
        await wipeOrderers(world)
        world.record.mayFork = true
        await recoverChannel(orderers[0]!.config, CHANNEL, { lost: [], peerHeight: 1 })
      })
      if (outcome === undefined) await broadcastDirectly(world, envelope, FORK_TIMEOUT_MS)
    })
  },

  recover: (world, rng) => recover(world, rng),

  recoverSome: (world, rng) => recover(world, rng, someOrderers(world, rng)),

  async cancelRecovery(world, rng) {
    const orderers = someOrderers(world, rng)
    await recover(world, rng, orderers)
    await pause(rng.int(0, 500))
    return world.offline(orderers, () => requestRecovery(world, orderers, undefined))
  },

  async joinBySnapshot(world, rng) {
    const source = world.network.peer(rng.pick(world.gateways).name)
    const snapshot = await source.snapshots(CHANNEL).create()
    const [name, { record }] = [`extra${++serial}`, world]
    const hash = record.hashAt(source.name, snapshot.block) ?? record.bases.get(source.name)?.hash
    record.bases.set(name, { number: snapshot.block, hash })
    await world.network.organization(source.organization).addPeer(name, { snapshot })
  },

  async prune(world, rng) {
    // The first peer keeps all blocks, as the guide advises.
    const { peer } = rng.pick(world.peers.slice(1))
    if (peer === undefined) return 'inapplicable'
    const { block } = await peer.snapshots(CHANNEL).create()
    await peer.snapshots(CHANNEL).prune(block)
    return undefined
  },

  rebuild(world, rng) {
    const peer = rng.pick(configured(world.peers))
    const rebuild = (onProgress: () => void) =>
      rebuildState(peer.config, peer.name, { allowMissingPrivateData: true, onProgress })
    return world.offline([peer], async () => {
      if (rng.chance(0.3))
        await rebuild(() => {
          throw new Killed()
        }).catch(() => {})
      await rebuild(() => {})
    })
  },

  async renew(world, rng) {
    await world.network.organization(rng.pick(['Org1', 'Org2', 'Orderer'])).renew('admin')
  },

  async revoke(world, rng) {
    const [organization, user] = [rng.pick(['Org1', 'Org2']), `user${++serial}`]
    await world.network.organization(organization).enroll(user)
    await world.channel.revoke(organization, user)
  },

  async upgrade(world) {
    await world.channel.deploy('notes', notes(1 + ++serial))
  },

  /** The node stays down until status names it. */
  async stopNode(world, rng) {
    const node = rng.pick(world.nodes)
    return world.reserve([node], () => world.stopNode(node))
  },

  /** All peers of one organization stay down until status names them. */
  stopEndorsers(world, rng) {
    const member = rng.pick(MEMBERS)
    const peers = world.peers.filter(({ organization }) => organization === member)
    return world.reserve(peers, async () => {
      for (const peer of peers) await world.stopNode(peer)
    })
  },

  /** Cuts most orderers, or any one or two nodes, off from the rest. The links stay broken until status names them. */
  async partition(world, rng, { isMajority }) {
    const some = namesOf(isMajority ? world.orderers.slice(-3) : rng.shuffle([...world.nodes]).slice(0, rng.int(1, 2)))
    const rest = namesOf(world.nodes).filter((name) => !some.includes(name))
    const direction = isMajority ? 'both' : rng.pick(['both', 'in', 'out'])
    if (direction !== 'in') world.links.cut(some, rest)
    if (direction !== 'out') world.links.cut(rest, some)
    world.log(`${some.join(', ')} cut off: ${direction}`)
  },

  /** The clock of a node jumps, or is wrong when the node starts. It stays so until status names it. */
  async wrongClock(world, rng) {
    const [node, skew] = [rng.pick(world.nodes), rng.pick(SKEWS_MS)]
    const set = async () => void world.skews.set(node.name, skew)
    world.log(`the clock of ${node.name} is off by ${skew / HOUR_MS} h`)
    return rng.chance(0.5) ? world.offline([node], set) : set()
  },

  /** Afterward, no peer that the genesis block names is left. */
  async replaceFounders(world) {
    // Peers that are listed only on a chain that is then abandoned are unknown to status, so no advice could reach them.
    if (founders !== 'original' || world.record.mayFork) return 'inapplicable'
    founders = 'changing'
    for (const organization of MEMBERS) await replacePeers(world, organization)
    founders = 'replaced'
    return undefined
  },

  /** An organization edits its anchor peers or endpoints with configtxlator. */
  async dropList(world, rng) {
    const organization = rng.pick([...MEMBERS, ORDERERS])
    await world.layout.administer(organization, (network) =>
      network.channel(CHANNEL).update((config) => dropLists(config, organization)),
    )
  },

  restartAll: (world, rng) => world.offline(rng.shuffle([...world.nodes]), async () => {}),
}
