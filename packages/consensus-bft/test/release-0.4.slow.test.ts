// release-0.4.json.br has two storage folders that release 0.4 has left, each with four orderers and one block after the genesis block:
// - `stopped`: the leader stopped and resigned, the others entered round 1, and then they stopped too.
// - `killed`: the first three had committed the envelope `locked`, no commit vote had arrived, and the fourth had heard nothing.
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { brotliDecompressSync } from 'node:zlib'
import { systemClock } from '@heddle/api/utilities'
import { textsOf } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'
import { BftNetwork } from './support/network.fixture.ts'

const OPTIONS = { roundTimeout: 2000, heartbeat: 20, censorshipTimeout: 200_000, outcomeTimeout: 300_000 }
const [FIRST, SECOND, , FOURTH] = [0, 1, 2, 3].map((i) => `orderer${i}.orderer`) as [string, string, string, string]
const recorded: { madeAt: number } & Record<'stopped' | 'killed', Record<string, string>> = JSON.parse(
  brotliDecompressSync(await readFile(new URL('release-0.4.json.br', import.meta.url))).toString(),
)

async function upgraded(name: 'stopped' | 'killed', isLost: BftNetwork['isLost']): Promise<BftNetwork> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-bft-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  for (const [path, content] of Object.entries(recorded[name])) {
    await mkdir(dirname(join(folder, path)), { recursive: true, mode: 0o700 })
    await writeFile(join(folder, path), content, { encoding: 'latin1', mode: 0o600 })
  }
  // The certificates in the folders must not expire.
  const offset = recorded.madeAt + 60_000 - Date.now()
  const clock = { ...systemClock, now: () => Date.now() + offset }
  return BftNetwork.start(
    OPTIONS,
    { storage: { folder }, clock, chaincodes: {} },
    Object.assign(new BftNetwork(), { isLost, nonces: 9 }),
  )
}

async function textsAfter(bft: BftNetwork, text: string): Promise<string[]> {
  const last = await bft.broadcast(FOURTH, await bft.envelope(text))
  const numbers = Array.from({ length: last }, (_, i) => i + 1)
  return textsOf(await Promise.all(numbers.map(async (number) => (await bft.network.orderer(FOURTH).api.block('main', number))!)))
}

it('consenters keep the round that they entered when the leader resigned', async () => {
  await using bft = await upgraded('stopped', () => true)
  expect(bft.names.slice(1).map((name) => bft.status(name).round)).not.toContain(0)
  bft.isLost = () => false
  expect(await textsAfter(bft, 'after')).toEqual(['before', 'after'])
})

it('consenters that were killed within a height finish its block', async () => {
  await using bft = await upgraded('killed', () => false)
  expect(await textsAfter(bft, 'after')).toEqual(['before', 'locked', 'after'])
})

// The old leader has the third commit vote, so it may have decided the block. It never signs its prepare vote again.
it('a lock binds a later round, even if too few consenters return to renew its certificate', async () => {
  const proposals: string[] = []
  await using bft = await upgraded('killed', (from, to, { type, message }) => {
    if (type === 'proposal' && message.type === 'vote' && message.height === 2) proposals.push(`${from} ${message.lockRound}`)
    return from === FIRST || to === FIRST
  })
  await bft.network.orderer(FIRST).kill()
  expect(await textsAfter(bft, 'after')).toEqual(['before', 'locked', 'after'])
  expect(proposals[0]).toBe(`${SECOND} 0`)
})
