// Kills one, two or all of three Raft orderers under load, on disks that lose unsynced data.
// @module-tag extended
import { seededRandom } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Action, perform } from '../support/faults/actions.ts'
import { campaign, type Fault } from '../support/faults/campaign.ts'
import { CampaignNetwork, type Clients, type Layout, ordererNames } from '../support/faults/campaign-network.ts'
import { chainOnDisk, lost } from '../support/faults/check-ledgers.ts'
import { isFull, keepsFolders, suiteSeed } from '../support/settings.ts'

const KILLS_PER_TEST = isFull ? Array<number>(20).fill(10) : [6]
const ORDERERS = ordererNames(3)
const LAYOUT: Layout = {
  // Snapshot frequently, so that logs are compacted and restarted nodes catch up by pulling blocks.
  ordering: { use: '@heddle/consensus-raft', options: { snapshotInterval: 64 * 1024 } },
  orderers: ORDERERS.length,
  disk: 'loses unsynced data',
  // Small files, so that some kills hit a rollover to a new file.
  settings: { blockStore: { use: 'files', options: { segmentBytes: 128 * 1024 } } },
}
const CLIENTS: Clients = { writer: 'resend', loops: 8, tolerates: 'typed', stallTimeoutMs: 40_000 }
const RECOVERY: Action[] = [
  ['ready', ...ORDERERS],
  ['acknowledge', 1],
]

const random = seededRandom(suiteSeed())

function randomKills(kills: number, index: number): Fault {
  const underLoad: Action[] = [['acknowledge', 1]]
  for (let left = kills; left > 0; ) {
    // Usually, but not always, let the service recover before the next kill.
    if (random.float() < 0.7) underLoad.push(...RECOVERY)
    // Usually one, sometimes two (no quorum), sometimes all (only synced data survives).
    const draw = random.float()
    const count = Math.min(left, draw < 0.7 ? 1 : draw < 0.85 ? 2 : 3)
    const spared = [...ORDERERS]
    const victims = Array.from({ length: count }, () => spared.splice(Math.floor(random.float() * spared.length), 1)[0]!)
    underLoad.push(['pause', random.float() * 700], ['kill', ...victims])
    for (const name of victims) underLoad.push(['pause', (random.float() * 600) / count], ['launch', name])
    left -= count
  }
  const title = `transactions are acknowledged again after ${kills} kills (${index + 1} of ${KILLS_PER_TEST.length})`
  return { title, underLoad: [...underLoad, ...RECOVERY] }
}

describe('Raft orderers are killed under load', () =>
  campaign({ layout: LAYOUT, clients: CLIENTS, faults: KILLS_PER_TEST.map(randomKills) }))

// The control: the campaign would prove nothing if its disks kept unsynced data.
it('the loss is detected with no-op syncs', async () => {
  const network = await CampaignNetwork.prepare({ ...LAYOUT, disk: 'ignores syncs' })
  onTestFinished(() => network.close(keepsFolders))
  await network.open()
  using load = await network.startLoad(CLIENTS)
  await perform(
    [
      ['acknowledge', 20],
      ['kill', ...ORDERERS],
    ],
    network,
    load,
  )
  for (const name of ORDERERS) {
    // Files that no longer form a chain count as empty.
    const chain = await chainOnDisk(network.folderOf(name), 'main').catch(() => [])
    expect(lost(chain, [...load.acknowledged.values()]), name).toHaveLength(load.acknowledged.size)
  }
})
