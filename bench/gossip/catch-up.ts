import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, prepareNetwork, startNetwork } from '@heddle/sdk'
import { type BenchmarkRow, percentile, row } from '@heddle/testkit/benchmark'
import { eventually } from '../../test/system/support/eventually.ts'
import { createNetworkFolder, NodeProcesses } from '../../test/system/support/node-processes.ts'

const [ORDERER, NEIGHBOR, LATECOMER] = ['orderer0.orderer', 'peer0.org1', 'peer1.org1']
/** The number of transactions in flight while the chain is built. */
const IN_FLIGHT = 200
const ROUNDS = 3
/** Each poll costs the measured peer some CPU time. */
const POLL_INTERVAL_MS = 200
const WAYS = ['deliver', 'gossip'] as const

/** The cost of a catch-up, from the start of the peer's process. */
interface Cost {
  readonly seconds: number
  readonly cpuSeconds: number
}

/** An orderer and a gossiping peer, and a second peer that starts without a ledger. */
class CatchUpNetwork extends NodeProcesses {
  private addresses: object = {}

  /** Creates blocks of one transaction each, and returns the height. */
  async buildChain(blocks: number): Promise<number> {
    this.addresses = await this.assignAddresses()
    await this.configure('gossip')
    const config = await loadConfigFile(this.config)
    await prepareNetwork(config)
    await this.start(ORDERER, NEIGHBOR)
    await using client = await startNetwork(config, { only: [] })
    await eventually('the chaincode is deployed', () => client.deploy())
    const contract = client.gateway('Org1').contract('counter')
    let sent = 0
    const send = async (): Promise<void> => {
      while (sent < blocks) await contract.submit('put', `key${sent++}`, 'value')
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, send))
    return await this.settled()
  }

  async catchUp(way: (typeof WAYS)[number], height: number): Promise<Cost> {
    await rm(join(this.folder, 'data/nodes', LATECOMER, 'ledgers'), { recursive: true, force: true })
    await this.configure(way)
    const startedAt = performance.now()
    await this.start(LATECOMER)
    while ((await this.metric(LATECOMER, 'heddle_peer_height')) < height) await pause(POLL_INTERVAL_MS)
    const seconds = (performance.now() - startedAt) / 1000
    const cpuSeconds = await this.metric(LATECOMER, 'process_cpu_seconds_total')
    await this.kill(LATECOMER)
    return { seconds, cpuSeconds }
  }

  private configure(dissemination: string): Promise<void> {
    const definition = {
      organizations: [{ name: 'Org1', peers: 2 }],
      dissemination,
      channels: { main: { batch: { maxMessageCount: 1 } } },
      chaincodes: {
        counter: { module: fileURLToPath(new URL('../../test/system/gossip/counter-chaincode.ts', import.meta.url)) },
      },
      storage: { folder: './data' },
      log: { level: 'error' },
    }
    return writeFile(this.config, JSON.stringify({ ...definition, ...this.addresses }))
  }
}

/** Measures how long a new peer needs to get a chain from a neighbor and, for comparison, from the orderer. */
export async function measureCatchUp(blocks: number, log: (line: string) => void): Promise<BenchmarkRow[]> {
  const network = new CatchUpNetwork(await createNetworkFolder('catch-up'), [ORDERER], [NEIGHBOR, LATECOMER])
  try {
    const height = await network.buildChain(blocks)
    const costs = { deliver: [] as Cost[], gossip: [] as Cost[] }
    // The two ways alternate, so that background load affects both equally.
    for (let round = 1; round <= ROUNDS; round++)
      for (const way of WAYS) {
        const cost = await network.catchUp(way, height)
        costs[way].push(cost)
        log(
          `round ${round}, ${way}: ${height} blocks in ${cost.seconds.toFixed(1)} s, with ${cost.cpuSeconds.toFixed(1)} s of CPU`,
        )
      }
    const compare = (metric: string, field: keyof Cost): BenchmarkRow => {
      const median = (all: readonly Cost[]): number =>
        percentile(
          all.map((cost) => cost[field]),
          0.5,
        )
      return row(metric, 's', median(costs.gossip), { name: 'direct deliver', value: median(costs.deliver) })
    }
    return [compare('catch-up', 'seconds'), compare('cpu-catch-up', 'cpuSeconds')]
  } finally {
    await network.close(false)
  }
}
