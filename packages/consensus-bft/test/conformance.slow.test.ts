import { orderingConformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import bft from '../src/index.ts'

// Short heartbeats speed up forwarding and catch-up. The outcome timeout allows for a very slow machine.
const options = { roundTimeout: 600, heartbeat: 20, outcomeTimeout: 300_000 }

const FAILOVER = [
  'the others keep ordering while any one node is cut off, and that node does not fork',
  'what one quorum has acknowledged survives a power failure after which another quorum starts',
  'a restored node does not form a quorum with one that has missed blocks',
].map((test) => ({ test, reason: 'it is slow, and one failure among four nodes is the harder case' }))
const FUZZER = { test: 'a protocol on orderingFromQuorum withstands the fuzzer', reason: 'it does not depend on `nodes`' }

for (const nodes of [4, 7]) {
  orderingConformance(
    { describe, it },
    {
      name: `bft on ${nodes}`,
      plugin: bft,
      nodes,
      skips: nodes === 7 ? [...FAILOVER, FUZZER] : [],
      prepare: async () => ({ options }),
    },
  )
}
