// What the random operator does. An operation may be refused with a typed error, in whatever state it finds the network.
import { setTimeout as pause } from 'node:timers/promises'
import { addConsenter, removeConsenter } from '@heddle/consensus-raft'
import { configEdits, HeddleError, type Orderer } from '@heddle/core'
import { type BackupInfo, captureNode, rebuildState, recoverChannel, restoreNode } from '@heddle/core/host'
import type { Rng } from '@heddle/testkit/simulator'
import type { OperationName, variantOf } from './plan.ts'
import { CHAINCODE, CHANNEL, FIRST_PEERS, type Node, notes, type World } from './world.ts'

type Operation = (world: World, rng: Rng, variant: ReturnType<typeof variantOf>) => Promise<'inapplicable' | undefined | void>

interface Backup {
  readonly info: BackupInfo
  readonly files: readonly { readonly path: string; readonly size: number; readonly chunks: readonly Uint8Array[] }[]
  readonly blocks: readonly string[]
}

const MIGRATION_TIMEOUT_MS = 5_000

/** The latest backup of each node. */
const backups = new Map<string, Backup>()
let serial = 0

class Killed extends Error {}

const configured = (world: World): Node[] => [...world.network.orderers, ...FIRST_PEERS.map((name) => world.node(name))]
const consensusOf = (world: World): string | undefined =>
  world.network.orderers.flatMap((each) => each.status().channels).toSorted((a, b) => b.height - a.height)[0]?.consensusType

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

async function backUp(world: World, { name }: Node): Promise<Backup> {
  const { info, files: captured } = await captureNode(world.network.config, name)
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

/** Stops the orderers, tells them to recover, and starts them in any order. */
function recover(world: World, rng: Rng, before?: () => Promise<void>): Promise<'inapplicable' | undefined> {
  const { network } = world
  return world.offline(rng.shuffle([...network.orderers]), async () => {
    await before?.()
    const { orderers } = await recoverChannel(network.config, CHANNEL, { lost: [], confirm: async () => {} })
    world.warned(orderers.map(({ name }) => name))
  })
}

/** Removes a Raft consenter if the config has it, and adds it again. */
export async function readmit(world: World, { name, mspId }: Orderer): Promise<void> {
  const { identity } = world.network.organization('Orderer').identity(name)
  await world.channel
    .update((config) => removeConsenter(config, name, identity))
    .catch((error: unknown) => {
      if (!(error instanceof HeddleError && /no consenter|not a consenter|0 consenters/.test(error.message))) throw error
    })
  await admit(world, { name, mspId })
}

async function admit(world: World, { name, mspId }: Pick<Orderer, 'name' | 'mspId'>): Promise<void> {
  const { identity } = world.network.organization('Orderer').identity(name)
  await world.channel.update((config) => addConsenter(config, { name, mspId, identity }))
}

export async function upgrade(world: World): Promise<void> {
  await world.channel.deploy(CHAINCODE, notes(1 + ++serial))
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
    return readmit(world, rng.pick(world.network.orderers))
  },

  async addOrganization(world) {
    await world.channel.addOrganization(`Guest${++serial}`)
  },

  async removeOrganization(world, rng, variant) {
    if (world.guests.length === 0) await OPERATIONS.addOrganization(world, rng, variant)
    const name = world.guests.at(-1)!
    await world.channel.update((config) => configEdits.removeOrganization(config, 'application', name))
    await world.retire(({ organization }) => organization === name)
  },

  async backUp(world, rng) {
    for (const node of rng.shuffle(configured(world)).slice(0, 3)) await backUp(world, node)
  },

  async restore(world, rng) {
    const node = backups.size > 0 && rng.chance(0.8) ? world.node(rng.pick([...backups.keys()])) : rng.pick(configured(world))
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
      if (rng.chance(0.3)) await restoreNode(world.network.config, info, contents(rng.int(0, files.length - 1))).catch(() => {})
      await restoreNode(world.network.config, info, contents(-1))
      world.record.replace(node.name, blocks)
      world.warned([node.name])
    })
  },

  loseDisk(world, rng) {
    const node = rng.pick(configured(world))
    return world.offline([node], () => world.wipe(node))
  },

  /** All orderers lose their disks. They start with or without a recovery, and perhaps before the peers. */
  async loseOrderers(world, rng, { isRecovered, arePeersDown }) {
    const { orderers } = world.network
    const wipe = async (): Promise<void> => {
      for (const orderer of orderers) await world.wipe(orderer)
    }
    const replace = () => (isRecovered ? recover(world, rng, wipe) : world.offline(rng.shuffle([...orderers]), wipe))
    if (!arePeersDown) return replace()
    return world.offline(rng.shuffle([...world.peers]), async () => {
      await replace()
      await pause(rng.int(0, 1500))
    })
  },

  recover: (world, rng) => recover(world, rng),

  async joinBySnapshot(world, rng) {
    const source = rng.pick(world.peers.filter(({ organization }) => !world.guests.includes(organization)))
    const snapshot = await source.snapshots(CHANNEL).create()
    await world.network.organization(source.organization).addPeer(`extra${++serial}`, { snapshot })
  },

  async prune(world, rng) {
    // The first peer keeps all blocks, as the guide advises.
    const peer = rng.pick(world.peers.slice(1))
    const { block } = await peer.snapshots(CHANNEL).create()
    await peer.snapshots(CHANNEL).prune(block)
  },

  rebuild(world, rng) {
    const peer = world.node(rng.pick(FIRST_PEERS))
    const rebuild = (onProgress: () => void) =>
      rebuildState(world.network.config, peer.name, { allowMissingPrivateData: true, onProgress })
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

  upgrade,

  /** The node stays down until status names it. */
  async stopNode(world, rng) {
    const node = rng.pick(world.nodes)
    return world.isBusy(node.name) ? 'inapplicable' : world.stopNode(node)
  },

  restartAll: (world, rng) => world.offline(rng.shuffle([...world.nodes]), async () => {}),
}
