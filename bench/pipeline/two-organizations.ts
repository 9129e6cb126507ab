import { randomBytes } from 'node:crypto'
import { statSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import solo from '@heddle/consensus-solo'
import { type ChaincodeStub, type Contract, createNetwork, type Network, type NetworkOptions, Tokens } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { countingDisk, type DiskWork } from './counting-disk.ts'

/**
 * The network that the benchmarks measure. By default: two organizations that must both endorse, LevelDB, and durable
 * storage.
 */
export interface Bench {
  readonly network: Network
  readonly contract: Contract
  /** Returns the path of a node's folder, or of a store of its ledger of channel `main`. */
  path(node: string, store?: string): string
  /** Returns the size of the files of such a store. */
  bytes(node: string, store: string): Promise<number>
  /** The disk work of all nodes so far. Nothing is counted for an in-memory network. */
  readonly disk: Readonly<DiskWork>
  /** Submits a transaction that reads a key and writes 256 bytes to it. Resolves when it is VALID on the gateway's peer. */
  write(key: string): Promise<void>
  /** Writes `count` keys, starting at `key<from>`, in one transaction. */
  fill(from: number, count: number): Promise<void>
  /** Stops the network and reopens it on the same folder. Returns the milliseconds that reopening took. */
  restart(): Promise<number>
  [Symbol.asyncDispose](): Promise<void>
}

const VALUE_BYTES = 256
/** The source of values: incompressible, and the same on all endorsers. */
const noise = randomBytes(64 << 10)

function noiseAt(number: number): Uint8Array {
  const start = (number * 101) % (noise.length - VALUE_BYTES)
  return noise.subarray(start, start + VALUE_BYTES)
}

export async function twoOrganizations(options: Partial<NetworkOptions> = {}): Promise<Bench> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-bench-'))
  const disk: DiskWork = { syncs: 0, bytes: 0 }
  const open = (): Promise<Network> =>
    createNetwork({
      organizations: ['Org1', 'Org2'],
      ordering: { use: solo },
      stateDb: 'level',
      storage: { folder },
      debug: false,
      log: { level: 'error' },
      chaincodes: { kv: { chaincode: keyValue, endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
      overrides: {
        node(container, { name }) {
          if (options.storage === 'memory') return
          container.register(Tokens.Disk, { useValue: countingDisk(fileDisk(join(folder, 'nodes', name)), disk) })
        },
      },
      ...options,
    })
  let network = await open()
  const contractOf = (): Contract => network.gateway('Org1').channel(network.channels[0]!).contract('kv')
  let contract = contractOf()
  let written = 0
  const path: Bench['path'] = (node, store) => join(folder, 'nodes', node, ...(store ? ['ledgers', 'main', store] : []))
  return {
    path,
    async bytes(node, store) {
      const names = await readdir(path(node, store))
      // A compaction may remove a file meanwhile.
      const sizes = names.map((name) => statSync(join(path(node, store), name), { throwIfNoEntry: false })?.size ?? 0)
      return sizes.reduce((sum, size) => sum + size, 0)
    },
    get network() {
      return network
    },
    get contract() {
      return contract
    },
    get disk() {
      return { ...disk }
    },
    async write(key) {
      await contract.submit('put', key, noiseAt(written++))
    },
    async fill(from, count) {
      await contract.submit('fill', String(from), String(count))
    },
    async restart() {
      await network.stop()
      const started = performance.now()
      network = await open()
      const milliseconds = performance.now() - started
      contract = contractOf()
      return milliseconds
    },
    async [Symbol.asyncDispose]() {
      await network.stop()
      await rm(folder, { recursive: true, force: true })
    },
  }
}

/** `put KEY VALUE` reads a key and writes it; `fill FROM COUNT` writes many. */
const keyValue = {
  async invoke(stub: ChaincodeStub): Promise<void> {
    const [fcn, key, value] = stub.getBufferArgs()
    const name = Buffer.from(key!).toString()
    const action = Buffer.from(fcn!).toString()
    if (action === 'fill') return fill(stub, Number(name), Number(Buffer.from(value!).toString()))
    await stub.getState(name)
    await stub.putState(name, value!)
  },
}

/** Writes many keys in one transaction, which builds a large state quickly. */
async function fill(stub: ChaincodeStub, from: number, count: number): Promise<void> {
  for (let index = from; index < from + count; index++) await stub.putState(`key${index}`, noiseAt(index))
}

/** Waits until all peers have reached the height of the most advanced one. */
export async function settled(network: Network, channel = 'main'): Promise<void> {
  const height = Math.max(...network.peers.map((peer) => peer.height(channel)))
  await Promise.all(network.peers.map((peer) => peer.reach(channel, height)))
}
