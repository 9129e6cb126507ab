// Runs a network with the channels `bad` and `good`, whose peer is killed by the block that writes the key `poison`.

import type { Block } from '@heddle/api/ledger'
import { createNetwork, defineChaincode, Tokens } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'

export interface FatalBlockPlan {
  readonly folder: string
  /** Where the block kills the process: before it is stored, or afterwards, so that the next start replays it. */
  readonly diesIn?: 'validation' | 'state'
  /** Whether to submit the transaction of that block, after an innocent one. */
  readonly submits?: boolean
}

export interface FatalBlockReport {
  readonly halted: { readonly code: string; readonly message: string } | undefined
  readonly height: number
  /** The HTTP status of each probe. */
  readonly probes: Record<string, number>
  readonly metrics: string
  readonly endsWithInnocent: boolean
}

const { folder, diesIn, submits }: FatalBlockPlan = JSON.parse(process.argv[2]!)
const chaincode = defineChaincode({ put: (stub, key) => stub.putState(key, 'value') })
const has = (block: Block, key: string): boolean => block.data.some((envelope) => Buffer.from(envelope).includes(key))
const dieIf = (isFatal: boolean): void => void (isFatal && process.kill(process.pid, 'SIGKILL'))

await using network = await createNetwork({
  organizations: ['Org1'],
  channels: { bad: {}, good: {} },
  chaincodes: { kv: { chaincode } },
  storage: { folder },
  operations: { port: 0 },
  log: { level: 'silent' },
  overrides: {
    channel(container, { node }) {
      if (node.role !== 'peer') return
      container.wrap(Tokens.BlockValidator, (validator) => ({
        prepare(block) {
          dieIf(diesIn === 'validation' && has(block, 'poison'))
          return validator.prepare(block)
        },
        // The first death then comes while the peer reads ahead, at a later block than its next one.
        validate: (prepared, context) =>
          submits === true && diesIn === 'validation' && has(prepared.block, 'innocent')
            ? new Promise(() => {})
            : validator.validate(prepared, context),
      }))
      container.wrap(Tokens.StateDB, (state) => ({
        commit(writes, savePoint) {
          dieIf(diesIn === 'state' && writes.some(({ key }) => key === 'poison'))
          return state.commit(writes, savePoint)
        },
      }))
    },
  },
})
const contract = (channel: string) => network.gateway('Org1').channel(channel).contract('kv')
const peer = network.peer('peer0.org1')
const status = () => peer.status().channels.find(({ channel }) => channel === 'bad')!
if (submits === true) {
  await contract('bad').submitAsync('put', 'innocent')
  await contract('bad').submit('put', 'poison')
}
// It follows the fatal block, so it resolves only if the peer survives that.
if (status().halted === undefined) await contract('bad').submit('put', 'after')
await contract('good').submit('put', 'key')

const get = (path: string) => fetch(`http://127.0.0.1:${hostOf(network).operationsPort}${path}`)
const probes: Record<string, number> = {}
for (const path of ['/healthz', '/readyz', '/readyz?partial']) probes[path] = (await get(path)).status
const report: FatalBlockReport = {
  ...status(),
  probes,
  endsWithInnocent: has((await peer.block('bad', status().height - 1))!, 'innocent'),
  metrics: await (await get('/metrics')).text(),
}
console.log(JSON.stringify(report))
