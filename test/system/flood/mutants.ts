import type { Mutant } from '@heddle/testkit/simulator'
import { MIB, POLITE } from './attack.ts'
import type { Plan } from './plan.ts'

const outsider = {
  seed: 0,
  role: 'outsider',
  shape: { ...POLITE, connections: 8, bytes: 8 * MIB, content: 'garbage', manner: 'pipeline' },
} as const

/** Each mutant disables a defense and the backstop that would hide its lack, and names a flood that the nodes withstand only with that defense. */
export const MUTANTS: readonly (Mutant & { readonly flood: Plan })[] = [
  {
    // An evicted request leaves the accounts, but stays in the scheduler's queue.
    name: 'evicted-requests-stay',
    file: 'packages/api/src/transport/request-budget.ts',
    find: 'if (this.turn !== undefined) requestScheduler.cancel(this.turn)',
    replace: `overload.update = () => {}
      const { turn, messages } = this
      if (turn !== undefined && messages !== undefined) turn.entry.start = () => messages`,
    flood: { ...outsider, listener: 'peer-grpc', attack: 'evaluate' },
  },
  {
    name: 'gossip-has-no-budget',
    file: 'packages/gossip/src/libp2p/libp2p-network.ts',
    find: 'this.budget.add(link)',
    replace: `import(process.env.HEDDLE_ROOT + '/packages/api/dist/transport/overload.js').then(({ overload }) => { overload.update = () => {} })`,
    flood: { ...outsider, listener: 'gossip', attack: 'endless-frame', role: 'client' },
  },
]
