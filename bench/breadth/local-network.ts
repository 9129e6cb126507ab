import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createNetwork, type NetworkOptions } from '@heddle/sdk'
import { type Input, inFlight, textOf } from './row.ts'

/** A slow machine must not fail a row. */
export const TIMEOUTS = { evaluate: 120_000, endorse: 120_000, submit: 120_000, commitStatus: 120_000 }

/** Starts a network in this process. By default it has one peer, a data folder, and the chaincode `plain` on the peer's thread. */
export async function localNetwork({ project, stack }: Pick<Input, 'project' | 'stack'>, options: Partial<NetworkOptions> = {}) {
  const folder = await mkdtemp(join(project, 'data-'))
  stack.defer(() => rm(folder, { recursive: true }))
  const network = stack.use(
    await createNetwork({
      organizations: ['Org1'],
      storage: { folder },
      chaincodes: { plain: { module: './plain.mjs' } },
      base: pathToFileURL(join(project, 'network.ts')).href,
      limits: { scrubPercent: 0 },
      log: { level: 'error' },
      ...options,
    }),
  )
  const gateway = network.gateway('Org1', { timeouts: TIMEOUTS })
  const peer = network.peers[0]!
  return { network, gateway, peer, plain: gateway.contract('plain'), ledger: join(folder, 'nodes', peer.name, 'ledgers/main') }
}

/** Starts a network with `size` transactions, each of which writes one new key. */
export async function filledNetwork(input: Input, options?: Partial<NetworkOptions>) {
  const local = await localNetwork(input, options)
  await inFlight(input.size, 50, (i) => local.plain.submit('put', `key${i}`, textOf(input.random, 200)))
  return local
}
