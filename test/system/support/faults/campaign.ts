import assert from 'node:assert/strict'
import { hostOf } from '@heddle/sdk/host'
import { afterAll } from 'vitest'
import { eventually } from '../eventually.ts'
import { sequence } from '../sequence.ts'
import { isFull, keepsFolders } from '../settings.ts'
import { type Action, perform } from './actions.ts'
import { CampaignNetwork, type Clients, type Layout } from './campaign-network.ts'
import { contractOf } from './writers.ts'

/** A long form verifies tens of thousands of transactions at its end. */
const LONG_STEP_TIMEOUT_MS = 1_800_000
const READERS = 32
const DELIVER_TIMEOUT_MS = 40_000

/** One test of a campaign. */
export interface Fault {
  readonly title: string
  /** What happens before the load starts. */
  readonly before?: readonly Action<CampaignNetwork>[]
  /** What happens under load. The writes in flight must then end. */
  readonly underLoad?: readonly Action<CampaignNetwork>[]
  /** How its clients differ from those of the scenario. */
  readonly clients?: Partial<Clients>
}

export interface Scenario {
  /** It is a function if it depends on a server that a hook starts. */
  readonly layout: Layout | (() => Layout)
  readonly clients: Clients
  readonly faults: readonly Fault[]
}

/** Registers the tests that start a network, inject each fault, and check that nothing acknowledged is lost and that all ledgers agree. */
export function campaign({ layout, clients, faults }: Scenario): void {
  const step = sequence(isFull ? LONG_STEP_TIMEOUT_MS : undefined)
  let network: CampaignNetwork
  let firstBlock: number
  let height: number
  afterAll(() => network?.close(keepsFolders))

  step('every node starts in its own process, and a client deploys the chaincode', async () => {
    network = await CampaignNetwork.prepare(typeof layout === 'function' ? layout() : layout)
    await network.open()
    firstBlock = await network.level()
  })

  for (const { title, before = [], underLoad, clients: differences } of faults)
    step(title, async () => {
      await perform(before, network)
      if (underLoad === undefined) return undefined
      using load = await network.startLoad({ ...clients, ...differences })
      await perform(underLoad, network, load)
      await load.stop()
      for (const [key, receipt] of load.acknowledged) network.receipts.set(key, receipt)
      assert.deepEqual(network.unexpectedExits, [])
      return `${load}`
    })

  step('all nodes catch up, each orderer delivers the last block, and each peer returns every acknowledged value', async () => {
    // This is committed after all that was acknowledged.
    const last = await contractOf(network.client, 'Org1').newProposal('put', 'last', 'last').endorse()
    await eventually('the last transaction commits', async () => (await last.submit()).getStatus())
    network.receipts.set('last', { txId: last.getTransactionId() })
    height = await network.level()
    for (const name of network.orderers) await eventually(`${name} delivers`, () => delivers(network, name, height - 1))
    for (const organization of network.organizations) {
      const contract = contractOf(network.client, organization)
      const keys = network.receipts.keys()
      const read = async (): Promise<void> => {
        for (const key of keys)
          assert.equal(String(await contract.evaluate('get', key, { endorsingOrganizations: [`${organization}MSP`] })), key)
      }
      await Promise.all(Array.from({ length: READERS }, read))
    }
  })

  step('all nodes stop gracefully, with equal ledgers that verify and have each acknowledged transaction VALID once', () =>
    network.stopAndCheck(height, clients.writer === 'submit' ? undefined : firstBlock),
  )
}

async function delivers({ client }: CampaignNetwork, orderer: string, number: number): Promise<boolean> {
  const remote = await hostOf(client).remoteOrderer(orderer, 'main', client.organization('Org1').identity('client'))
  for await (const block of remote.deliver(number, AbortSignal.timeout(DELIVER_TIMEOUT_MS))) return block.number === number
  return false
}
