// @module-tag extended
// Runs random histories of complete networks, and checks them against a simple model. A seed determines the network, the client calls and
// the faults; their interleaving depends on the machine.
import { describe, expect, it } from 'vitest'
import { isFull, positiveNumber, seedRange } from '../support/settings.ts'
import { runHistory } from './history.ts'

const size = positiveNumber('HEDDLE_HISTORY_SIZE', 200)
const rounds = positiveNumber('HEDDLE_HISTORY_ROUNDS', 3)

describe('a random history agrees with the model', () => {
  for (const seed of seedRange(isFull ? 100 : 2))
    it(`seed ${seed}`, async ({ annotate }) => {
      // In a hard history, nodes fail two at a time while chaincode is upgraded and peers are added.
      const { complaints, plan, attempts, blocks, events, codes, faults, refused } = await runHistory({
        seed,
        size,
        rounds,
        isHard: isFull,
      })
      await annotate(`${plan}: ${JSON.stringify({ attempts, blocks, events, codes, faults, refused })}`)
      const replay = `HEDDLE_TEST_SEEDS=${seed}..${seed + 1} npm run test:system -- histories${isFull ? ' --full' : ''}`
      expect(complaints, `replay: ${replay}`).toEqual([])
    })
})
