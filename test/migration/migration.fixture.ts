import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import bft from '@heddle/consensus-bft'
import kafka from '@heddle/consensus-kafka'
import raft from '@heddle/consensus-raft'
import solo from '@heddle/consensus-solo'
import { createNetwork, defineChaincode, HeddleError, type Network, type NetworkOptions } from '@heddle/sdk'
import { expect, onTestFinished } from 'vitest'
import { isFull } from '../system/support/settings.ts'

/** The plugins of this repository, each with a different number of orderers. */
export const SETUPS = {
  solo: { ordering: solo, orderers: 1 },
  kafka: { ordering: kafka, orderers: 2 },
  raft: { ordering: raft, orderers: 3 },
  bft: { ordering: bft, orderers: 4 },
} as const

export type SetupName = keyof typeof SETUPS

export const typeOf = (name: SetupName): string => SETUPS[name].ordering.capabilities.consensusType!

const store = defineChaincode({
  put: (stub, key = '') => stub.putState(key, Buffer.from(key)),
  get: (stub, key = '') => stub.getState(key),
})

/** Returns a function that starts a network on the same temporary data folder each time. */
export function dataFolder(common: Partial<NetworkOptions> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-migration-'))
  const started: Network[] = []
  onTestFinished(async () => {
    for (const network of started) await network.stop()
    rmSync(folder, { recursive: true })
  })
  const start = async (options: Partial<NetworkOptions>): Promise<Network> => {
    const base = { organizations: ['Org1', 'Org2'], storage: { folder }, chaincodes: { store: { chaincode: store } } }
    started.push(await createNetwork({ ...base, base: import.meta.url, ...common, ...options }))
    return started.at(-1)!
  }
  return Object.assign(start, { folder })
}

export const contractOf = (network: Network, channel = 'main') => network.gateway('Org1').channel(channel).contract('store')

/** Writers that submit new keys until they are stopped, and retry when the error says so. */
export class Load {
  readonly acknowledged: string[] = []
  private readonly failures: unknown[] = []
  private readonly writers: Promise<void>[]
  private isStopped = false

  constructor(network: Network, writers = 4) {
    this.writers = Array.from({ length: writers }, (_, writer) => this.write(network, writer))
  }

  /** Resolves when `count` more transactions have been acknowledged. */
  async advance(count = 10): Promise<void> {
    const target = this.acknowledged.length + count
    await expect.poll(() => this.failures[0] ?? this.acknowledged.length >= target, { interval: 10 }).toBe(true)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.writers)
    expect(this.failures).toEqual([])
  }

  private async write(network: Network, writer: number): Promise<void> {
    const contract = contractOf(network)
    for (let serial = 0; !this.isStopped; serial++) {
      const key = `${writer}-${serial}`
      try {
        await contract.submit('put', key)
        this.acknowledged.push(key)
      } catch (error) {
        if (!(error instanceof HeddleError) || !['retry', 'ask-status'].includes(error.duty))
          return void this.failures.push(error)
      }
      // The nodes share this thread, so a load that saturates it makes a migration take several times as long.
      await delay(isFull ? 2 : 250 * Math.random())
    }
  }
}

/** Checks that every key is in the state, and that all nodes have the same chain. */
export async function expectIntact(network: Network, keys: readonly string[]): Promise<void> {
  const contract = contractOf(network)
  await contract.submit('put', 'last')
  const values = await Promise.all(keys.map(async (key) => Buffer.from(await contract.evaluate('get', key)).toString()))
  expect(values).toEqual(keys)
  const channel = network.channel('main')
  await channel.synchronize()
  const number = channel.height - 1
  const hash = (await channel.block(number))!.hash()
  for (const orderer of network.orderers)
    await expect.poll(async () => (await orderer.api.block('main', number))?.hash(), { interval: 10 }).toEqual(hash)
}
