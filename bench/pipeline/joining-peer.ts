// The peer of the `snapshot` benchmark that joins by a large snapshot. It has its own process, so that its memory can be measured.
import process from 'node:process'
import { twoOrganizations } from './two-organizations.ts'

const bench = await twoOrganizations({ channels: { other: {} }, chaincodes: {} })
const started = performance.now()
await bench.network.peers[0]!.joinBySnapshot(process.argv[2]!)
const result = { seconds: (performance.now() - started) / 1e3, peakMiB: process.resourceUsage().maxRSS / 2 ** 10 }
await bench[Symbol.asyncDispose]()
process.send!(result, () => process.disconnect())
