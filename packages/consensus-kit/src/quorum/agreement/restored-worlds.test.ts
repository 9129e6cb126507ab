// Searches the small worlds in which a consenter loses its votes. The recovery rule has given it the chain of a correct witness; these worlds
// add what that rule does not see: the spans in which the consenter had voted, with their rounds, locks and pending blocks.
import { expect, it } from 'vitest'
import { blockOf, linkOn, type Named, ScriptedConsenter } from '../../../test/scripted-consenter.fixture.ts'
import { CHAINED_SPAN_BLOCKS } from '../limits.ts'
import { firstOfSpan, firstVotedHeight, floorAfterLoss, lastOfSpan, mayVote } from './span-bounds.ts'

/** Whoever seals a block has synced the one two heights before, so a witness lacks at most this many of a consenter's blocks. */
const WITNESS_LAG = 2
const BLOCKS = CHAINED_SPAN_BLOCKS + 6

interface World {
  readonly isChained: boolean
  /** The last block that the consenter had. */
  readonly tip: number
  /** The only config block besides the first, which may still be pending. */
  readonly config: number
}

const tipAt = (number: number, { config }: World) => ({ number, lastConfig: config <= number ? config : 0 })

/** Lets the consenter vote and decide on all that the host accepts, while no block joins its chain. Returns what it has signed. */
function runAhead(world: World): { spans: number[]; seals: number[] } {
  const { isChained, tip, config } = world
  const node = new ScriptedConsenter({ isChained, tip, lastConfig: tipAt(tip, world).lastConfig })
  for (let span = 0; span < node.host.height; ) {
    span = node.host.height
    let last: Named | undefined
    for (let number = span, round = 0; number <= lastOfSpan(span, isChained) + 1; number++, round++) {
      const block = blockOf(number, number === config)
      const link = isChained ? linkOn(last, round, { number, block }) : { ...linkOn(undefined, round), value: block }
      node.certify(link)
      if (isChained) node.propose(link)
      else if (round === 0) node.vote([1], { step: 'proposal', value: block, ids: ['id'] })
      if (number > tip && node.host.proposal(round) === undefined) break
      if (number > tip) node.act((host) => host.vote({ step: 'yes', round, value: link.value }))
      last = link
    }
    node.decide(last!)
  }
  return { spans: [...new Set(node.sent.flatMap(({ type, height }) => (type === 'vote' ? height : [])))], seals: node.sealed }
}

const worlds = [false, true].flatMap((isChained) =>
  Array.from({ length: BLOCKS }, (_, tip) =>
    [0, ...[-1, 0, 1, 2, 3, 6].map((offset) => tip + offset).filter((config) => config > 0)].map((config) => {
      const world = { isChained, tip, config }
      return { ...world, ...runAhead(world) }
    }),
  ).flat(),
)

type Rule = (witnessTip: number, tip: ReturnType<typeof tipAt>, isChained: boolean) => boolean

/** Returns a world in which the restored consenter can vote in a span, or seal a height, a second time. */
function counterexample(rule: Rule): object | undefined {
  for (const world of worlds)
    for (let witness = Math.max(0, world.tip - WITNESS_LAG); witness <= world.tip + 1; witness++)
      for (let number = witness; number <= BLOCKS + CHAINED_SPAN_BLOCKS; number++) {
        const tip = tipAt(number, world)
        const isRepeat = world.spans.includes(firstOfSpan(tip, world.isChained)) || world.seals.some((height) => height > number)
        if (isRepeat && rule(witness, tip, world.isChained)) return { world, witness, number }
      }
  return undefined
}

it('a restored consenter signs nothing twice', () => {
  expect(counterexample((witness, tip, isChained) => mayVote(floorAfterLoss(witness), tip, isChained))).toBeUndefined()
})

it.each<[string, Rule]>([
  ['begins one block earlier', (witness, tip, isChained) => mayVote(floorAfterLoss(witness) - 1, tip, isChained)],
  ['counts heights instead of spans', (witness, tip) => mayVote(floorAfterLoss(witness), tip, false)],
])('the search finds a second vote under a rule that %s', (_, rule) => {
  expect(counterexample(rule)).toBeDefined()
})

it('a restored consenter votes again from the height that it reports, within one more span', () => {
  for (const isChained of [false, true])
    for (let witness = 0; witness < BLOCKS; witness++) {
      const floor = floorAfterLoss(witness)
      const from = firstVotedHeight(floor, isChained)
      const votesOn = (height: number): boolean => mayVote(floor, { number: height - 1, lastConfig: 0 }, isChained)
      expect([votesOn(from - 1), votesOn(from), from - floor < CHAINED_SPAN_BLOCKS]).toEqual([false, true, true])
    }
})
