// Measures gossip: latency to all peers, duplicates, orderer load and catch-up rate. The baseline is plain libp2p
// gossipsub, and direct deliver for catch-up. `--catch-up` measures only that.
import { type BenchmarkRow, percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { measureCatchUp } from './catch-up.ts'
import { BenchOrderer, startHeddle } from './heddle-peer.ts'
import { PeerGroup } from './peer-group.ts'

const BARE = 'bare gossipsub'
const SIZES = [
  { name: '1kB', bytes: 1_000, blocks: 400, burst: 800 },
  { name: '100kB', bytes: 100_000, blocks: 240, burst: 200 },
  { name: '1MB', bytes: 1_000_000, blocks: 64, burst: 48 },
]

const argument = (name: string, fallback: number): number => {
  const at = process.argv.indexOf(`--${name}`)
  return at < 0 ? fallback : Number(process.argv[at + 1])
}

interface Figures {
  readonly p50: number
  readonly p99: number
  /** Measured from when the leader had verified the block, which isolates dissemination. */
  readonly p50Checked: number
  /** The ratio of received messages to needed messages. */
  readonly sentOverNeeded: number
  /** Blocks per second, or 0 if it was not measured. */
  readonly throughput: number
}

/** The two kinds alternate, so that background load affects both equally. */
const ROUNDS = 6
const KINDS = ['heddle', 'bare'] as const

type Both = Record<(typeof KINDS)[number], Map<string, Figures>>

/** Runs both kinds of peers side by side, with one kind active at a time. */
async function measureBoth(
  peers: number,
  where: 'processes' | 'in-process',
  { share, bursts }: { readonly share: number; readonly bursts: boolean },
  log: (line: string) => void,
): Promise<Both> {
  const groups: PeerGroup[] = []
  try {
    for (const kind of KINDS) groups.push(await PeerGroup.start(kind, peers, where))
    for (const [i, kind] of KINDS.entries())
      log(`${kind}: a mesh of ${(await groups[i]!.mesh()).toFixed(1)} neighbors on average`)
    const figures: Both = { heddle: new Map(), bare: new Map() }
    for (const size of SIZES) {
      const both = await measureSize(groups, size, share, bursts)
      for (const [i, kind] of KINDS.entries()) figures[kind].set(size.name, both[i]!)
      log(`${size.name}: ${both.map(({ p50 }, i) => `${KINDS[i]} ${p50.toFixed(1)} ms`).join(', ')}`)
    }
    return figures
  } finally {
    await Promise.all(groups.map((crowd) => crowd.stop()))
  }
}

async function measureSize(
  groups: readonly PeerGroup[],
  { bytes, blocks, burst }: (typeof SIZES)[number],
  share: number,
  bursts: boolean,
): Promise<Figures[]> {
  const sums = groups.map(() => ({ times: [] as number[], checked: [] as number[], milliseconds: 0, sent: 0 }))
  const [each, run] = [Math.ceil((blocks * share) / ROUNDS), Math.ceil((burst * share) / ROUNDS)]
  // Warm up the JIT compiler.
  for (const crowd of groups) await crowd.spread(bytes, 2 * each)
  const before = await Promise.all(groups.map((crowd) => crowd.counts()))
  for (let round = 0; round < ROUNDS; round++)
    for (const [i, crowd] of groups.entries()) {
      const sum = sums[i]!
      const { times, checked } = await crowd.spread(bytes, each)
      sum.times.push(...times)
      sum.checked.push(...checked)
      if (!bursts) continue
      sum.milliseconds += await crowd.burst(bytes, run)
      sum.sent += run
    }
  const after = await Promise.all(groups.map((crowd) => crowd.counts()))
  return sums.map(({ times, checked, milliseconds, sent }, i) => {
    const received = after[i]!.received - before[i]!.received
    const duplicates = after[i]!.duplicates - before[i]!.duplicates
    return {
      p50: percentile(times, 0.5),
      p99: percentile(times, 0.99),
      p50Checked: percentile(checked, 0.5),
      sentOverNeeded: (received + duplicates) / Math.max(1, received),
      throughput: sent === 0 ? 0 : (sent / milliseconds) * 1000,
    }
  })
}

function rowsOf({ heddle, bare }: Both, suffix: string): BenchmarkRow[] {
  return SIZES.flatMap(({ name }) => {
    const [mine, theirs] = [heddle.get(name)!, bare.get(name)!]
    const against = (value: number) => ({ name: BARE, value })
    const rows = [
      row(`p50-${name}${suffix}`, 'ms', mine.p50, against(theirs.p50)),
      row(`p99-${name}${suffix}`, 'ms', mine.p99, against(theirs.p99)),
      row(`p50-checked-${name}${suffix}`, 'ms', mine.p50Checked, against(theirs.p50Checked)),
      row(`sent-over-needed-${name}${suffix}`, 'copies', mine.sentOverNeeded, against(theirs.sentOverNeeded)),
    ]
    if (mine.throughput > 0)
      rows.push(row(`throughput-${name}${suffix}`, 'blocks/s', mine.throughput, against(theirs.throughput)))
    return rows
  })
}

/** Returns the number of deliveries by the orderer per block. With direct delivery it equals the number of peers. */
async function uplink(peers: number): Promise<number> {
  const orderer = new BenchOrderer()
  const arrivals = new Map<number, number>()
  let complete: () => void = () => {}
  const arrived = (number: number): void => {
    arrivals.set(number, (arrivals.get(number) ?? 0) + 1)
    if (arrivals.get(number)! >= peers) complete()
  }
  const all = []
  const addresses: string[] = []
  for (let index = 0; index < peers; index++) {
    const peer = await startHeddle(
      { kind: 'heddle', index, transport: 'memory', dial: addresses.slice(0, 8) },
      arrived,
      orderer,
      [],
    )
    all.push(peer)
    addresses.push(peer.address)
  }
  const one = async (): Promise<void> => {
    const done = new Promise<void>((resolve) => {
      complete = resolve
    })
    orderer.order(Buffer.alloc(1_000))
    await done
  }
  // Wait for the election to settle on one leader.
  for (let i = 0; i < 10; i++) await one()
  await new Promise((resolve) => setTimeout(resolve, 2_000))
  const before = orderer.delivered
  const blocks = 20
  for (let i = 0; i < blocks; i++) await one()
  const given = (orderer.delivered - before) / blocks
  await Promise.all(all.map((peer) => peer.stop()))
  return given
}

await runBenchmark('gossip', async (log) => {
  const share = argument('share', 1)
  const blocks = argument('blocks', 5_000)
  log(`catching up ${blocks} blocks`)
  const rows = await measureCatchUp(blocks, log)
  if (process.argv.includes('--catch-up')) return rows
  log('five processes')
  rows.push(...rowsOf(await measureBoth(5, 'processes', { share, bursts: true }, log), ''))
  const crowd = argument('crowd', 50)
  log(`${crowd} peers in this process`)
  rows.push(...rowsOf(await measureBoth(crowd, 'in-process', { share: share / 8, bursts: false }, log), '-in-process'))
  for (const peers of [5, 20, crowd]) {
    log(`load on the orderer with ${peers} peers`)
    rows.push(row(`orderer-uplink-${peers}`, 'copies', await uplink(peers), { name: 'direct deliver', value: peers }))
  }
  return rows
})
