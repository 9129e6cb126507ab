// Byzantine ordering with one process per node: the chained examples, and a large committee.
// @module-tag extended

import { fileURLToPath } from 'node:url'
import { describe } from 'vitest'
import { campaign } from '../support/faults/campaign.ts'
import { ordererNames } from '../support/faults/campaign-network.ts'
import { isFull } from '../support/settings.ts'

const clients = { writer: 'submit', loops: 4, tolerates: 'typed' } as const
const exampleOf = (name: string): string =>
  fileURLToPath(new URL(`../../../examples/byzantine-ordering/dist/${name}.js`, import.meta.url))

describe.each(['simplex', 'jolteon'])('four orderers on the chained %s', (name) => {
  const all = ordererNames(4)
  campaign({
    layout: { ordering: exampleOf(name), orderers: 4, organizations: ['Org1'], disk: 'loses unsynced data' },
    clients,
    faults: [
      {
        title: 'one orderer is killed, and is needed as soon as it is back',
        underLoad: [
          ['acknowledge', 50],
          ['kill', all[0]!],
          ['acknowledge', 30],
          ['start', all[0]!],
          ['kill', all[1]!],
          ['acknowledge', 30],
          ['start', all[1]!],
        ],
      },
      {
        title: 'all orderers are killed together',
        underLoad: [
          ['acknowledge', 30],
          ['kill', ...all],
          ['start', ...all],
          ['acknowledge', 30],
        ],
      },
    ],
  })
})

// Its processes need several GB of memory, and saturate two cores.
describe.runIf(isFull)('sixteen BFT orderers (only with --full)', () => {
  let leader: string
  campaign({
    layout: { ordering: '@heddle/consensus-bft', orderers: 16, organizations: ['Org1'] },
    clients,
    faults: [
      {
        title: 'the leader is killed under load, and restarts',
        before: [async (network) => (leader = await network.leader('bft'))],
        underLoad: [
          ['acknowledge', 50],
          (network) => network.kill(leader),
          ['acknowledge', 50],
          (network) => network.start(leader),
          ['acknowledge', 20],
        ],
      },
    ],
  })
})
