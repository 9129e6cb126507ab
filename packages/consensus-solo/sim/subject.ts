import solo from '@heddle/consensus-solo'
import type { OrderingSubject } from '@heddle/testkit/simulator'
import { mutants } from './mutants.ts'

/** Solo under simulation: one node with one disk. */
const subject: OrderingSubject = {
  name: 'solo',
  plugin: solo,
  plan: (draw) => ({
    options: { batching: draw.pick([{}, { loadThreshold: 1, idleTimeout: 10, maxDelay: 200 }, { loadThreshold: 1000 }]) },
    // Corruption is detected and the node refuses to start; it recovers from a backup.
    lostDisks: 1,
  }),
  minimum: (seeds) => ({
    crashes: seeds * 5,
    'crashes with unsynced data': Math.floor(seeds / 2),
    'torn writes': Math.floor(seeds / 4),
    'disk faults': Math.floor(seeds / 4),
    'files damaged': Math.floor(seeds / 4),
    'config changes': Math.floor(seeds / 4),
    'clock jumps': Math.floor(seeds / 4),
    'outcomes unknown': seeds,
  }),
  mutants,
}

export default subject
