import type { OrderingSubject } from '@heddle/testkit/simulator'
import fileLog from '../src/index.ts'

/** Simulates this example's plugin on a single node: `npm run sim -- --plugin PATH --seeds 0..100`. */
const subject: OrderingSubject = {
  plugin: fileLog,
  minimum: (seeds) => ({
    crashes: seeds,
    'crashes with unsynced data': Math.floor(seeds / 4),
    'torn writes': Math.floor(seeds / 4),
    'disk faults': Math.floor(seeds / 10),
    'config changes': Math.floor(seeds / 4),
  }),
}

export default subject
