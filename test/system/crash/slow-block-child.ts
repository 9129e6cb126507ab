// Runs a network in which a block of the channel `slow` lasts until the channel `other` has committed a block beside it.
import { createNetwork, defineChaincode, Tokens } from '@heddle/sdk'

export interface SlowBlockPlan {
  readonly folder: string
  /** Where the block is slow: before it is stored, or afterwards, so that the next start replays it. */
  readonly slowIn: 'validation' | 'state'
  /** Whether to submit the transactions of both blocks, and to die while they are in progress. */
  readonly crashes: boolean
}

const { folder, slowIn, crashes }: SlowBlockPlan = JSON.parse(process.argv[2]!)
const chaincode = defineChaincode({ put: (stub, key) => stub.putState(key, 'value'), get: (stub, key) => stub.getState(key) })
const [slowBegun, otherCommitted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]

function beSlow(stage: SlowBlockPlan['slowIn']): Promise<void> | undefined {
  if (stage !== slowIn) return undefined
  slowBegun.resolve()
  return otherCommitted.promise
}

await using network = await createNetwork({
  organizations: ['Org1'],
  channels: { slow: {}, other: {} },
  chaincodes: { kv: { chaincode } },
  storage: { folder },
  limits: { concurrentSimulations: 2 },
  log: { level: 'silent' },
  overrides: {
    channel(container, { node }) {
      if (node.role !== 'peer') return
      container.wrap(Tokens.BlockValidator, (validator) => ({
        async validate(prepared, context) {
          const has = (key: string): boolean => prepared.block.data.some((envelope) => Buffer.from(envelope).includes(key))
          if (has('slow key')) await beSlow('validation')
          if (has('other key')) await (crashes ? process.kill(process.pid, 'SIGKILL') : slowBegun.promise)
          return validator.validate(prepared, context)
        },
      }))
      let slowCommit: Promise<void> | undefined
      container.wrap(Tokens.StateDB, (state) => ({
        async commit(writes, savePoint) {
          if (writes.some(({ key }) => key === 'slow key')) slowCommit = beSlow('state')
          await slowCommit
          await state.commit(writes, savePoint)
          if (writes.some(({ key }) => key === 'other key')) otherCommitted.resolve()
        },
        // As with a database server, a reader waits for the commit in progress.
        async snapshot() {
          await slowCommit
          return state.snapshot()
        },
      }))
    },
  },
})
const contract = (channel: string) => network.gateway('Org1').channel(channel).contract('kv')
if (crashes) {
  await contract('slow').submitAsync('put', 'slow key')
  await slowBegun.promise
  // These calls take all of the peer's turns to simulate.
  for (const key of ['a', 'b', 'c'])
    contract('slow')
      .evaluate('get', key)
      .catch(() => {})
  await contract('other').submit('put', 'before the crash')
  await contract('other').submit('put', 'other key')
}
for (const channel of network.channels) {
  await contract(channel).submit('put', 'after the crash')
  console.log(`${channel}: ${Buffer.from(await contract(channel).evaluate('get', `${channel} key`))}`)
}
