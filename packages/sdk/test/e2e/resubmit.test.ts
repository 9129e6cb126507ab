import { type Consenter, OrderError, orderingFromLog } from '@heddle/consensus-kit'
import { createNetwork, definePlugin, type Network, seededRandom } from '@heddle/sdk'
import { MemoryLogs } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'
import { componentsOf } from '../support/network-components.ts'

/** The orderers that accept an envelope and drop it. */
let deaf: Set<string>
/** The orderers that order an envelope but lose the response. */
let losingResponses: Set<string>
/** Responses wait for this. */
let held: Promise<void> | undefined
let network: Network

const ordering = () => {
  const logs = new MemoryLogs(seededRandom('shared log'))
  return definePlugin<'ordering'>({
    name: 'shared-log',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
    create: ({ node }) => watched(orderingFromLog({ provider: logs.provider() }), node),
  })
}

function watched(consenter: Consenter, node: string): Consenter {
  const answer = async <T>(ordered: Promise<T>): Promise<T> => {
    const value = await ordered
    await held
    if (losingResponses.has(node)) throw new OrderError('ORDER_OUTCOME_UNKNOWN', 'the answer was lost')
    return value
  }
  return {
    start: () => consenter.start(),
    stop: () => consenter.stop(),
    validateMetadata: (previous, next) => consenter.validateMetadata(previous, next),
    isConsenter: (config, identity) => consenter.isConsenter(config, identity),
    join(host) {
      const service = consenter.join(host)
      return {
        start: () => service.start(),
        stop: () => service.stop(),
        receive: (from, message, identity) => service.receive(from, message, identity),
        adopted: (tip, block, durable) => service.adopted(tip, block, durable),
        status: () => service.status(),
        failed: service.failed,
        configure: (submission, signal) => answer(service.configure(submission, signal)),
        submit: (submission, signal) => (deaf.has(node) ? new Promise(() => {}) : answer(service.submit(submission, signal))),
      }
    },
  }
}

beforeEach(async () => {
  deaf = new Set()
  losingResponses = new Set()
  held = undefined
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    orderers: 2,
    ordering: ordering(),
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
})
afterEach(() => network.stop())

describe('a resubmitted transaction', () => {
  it('gets its status from the ledger even if no orderer responds', async () => {
    const transaction = await network.gateway('Org1').contract('asset').newProposal('add', 'n', '1').endorse()
    const commit = await transaction.submit()
    expect(await commit.getStatus()).toMatchObject({ successful: true })
    // An orderer that has the block would answer the copy without its plugin.
    for (const { name } of network.orderers)
      vi.spyOn(componentsOf(network).nodes.orderers.get(name)!.host('main')!, 'broadcast').mockReturnValue(new Promise(() => {}))
    const again = network.gateway('Org1', { timeouts: { submit: 50 } }).newTransaction(transaction.getBytes())
    await expect(again.submit()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', duty: 'ask-status' })
    expect(await commit.getStatus()).toMatchObject({ successful: true })
  })

  it('is recognized by another gateway whose peer has already committed it', async () => {
    await network.orderer('orderer1.orderer').stop()
    const transaction = await network.gateway('Org1').contract('asset').newProposal('add', 'n', '1').endorse()
    const answers = Promise.withResolvers<void>()
    held = answers.promise
    const height = network.channel('main').height
    const first = transaction.submit()
    for (const peer of network.peers) await peer.reach('main', height + 1)
    const other = network.gateway('Org2').newTransaction(transaction.getBytes())
    const again = other.submit()
    answers.resolve()
    await first
    expect(await (await again).getStatus()).toMatchObject({ successful: true })
    expect(text(await network.gateway('Org1').contract('asset').evaluate('get', 'n'))).toBe('1')
  })
})

describe('a config update', () => {
  it('whose response was lost is not reported as rejected by the next orderer, which has applied it', async () => {
    const channel = network.channel('main')
    const { height } = channel
    losingResponses.add('orderer0.orderer')
    expect(await channel.setBatchTimeout(321)).toEqual({ blockNumber: height, behind: [] })
    expect(channel.config.ordering.batchTimeout).toBe(321)
    losingResponses.clear()
    await channel.setBatchTimeout(123)
    expect(channel.config.ordering.batchTimeout).toBe(123)
  })
})
