// Stored state matters only to a transaction that names it, and random changes to two transactions would seldom name the same keys. The
// changes here therefore keep the steps of a sequence related: the first stores many keys or collections, and the others use all of them.
import type { Seeded } from '../seeded.ts'
import { fit, lists, magnitude, mutate } from './mutate.ts'
import { namesCollection, namesKey, type Sequence } from './ordinary.ts'
import { descendants, find, isFragment, measure, type Node } from './tree.ts'

/** About what a new sequence stores. The search enlarges the most promising ones. */
const SMALL_STATE = { bytes: 6 * 2 ** 20, keys: 4_000, collections: 200 }
/** The time of one pass over stored bytes has no bound of its own, and SECURITY.md gives its worst cases. The search looks for anything steeper. */
const MAX_STATE = { bytes: 32 * 2 ** 20, keys: 300_000 }
const MAX_ROUNDS = 64
const MAX_STEPS = 8

const nodesOf = (root: Node): Node[] => descendants(root).map(({ node }) => node)
const resultsOf = (request: Node): Node => find(request, 'ChaincodeAction.results') ?? request

/** Returns, for each step, the lists in which it names what the first step stores. */
function sharedLists({ steps }: Sequence): Node[][] {
  return steps.map(({ request }) => nodesOf(request).filter(steps[0]!.name === 'define' ? namesCollection : namesKey))
}

/** Makes the first step store this many keys or collections in each round, and every other step name all of them. */
function widen(sequence: Sequence, width: number, rounds: number): Sequence {
  for (const [i, shared] of sharedLists(sequence).entries())
    for (const node of shared) Object.assign(node, { isDistinct: true, count: i === 0 ? width : width * rounds })
  sequence.steps[0]!.rounds = rounds
  for (const { request } of sequence.steps) fit(request)
  return sequence
}

/** Widens a sequence until it stores the usual amount. */
function fill(sequence: Sequence): Sequence {
  const bytes = sharedLists(sequence)[0]!.reduce((sum, node) => sum + measure({ ...node, count: 1 }).bytes, 1)
  const limit = sequence.steps[0]!.name === 'define' ? SMALL_STATE.collections : SMALL_STATE.keys
  return widen(sequence, Math.min(limit, Math.ceil(SMALL_STATE.bytes / bytes)), 1)
}

/** Returns a sequence that stores four times as much, or undefined if that is too much. */
export function enlarged(sequence: Sequence): Sequence | undefined {
  const { name, request, rounds } = sequence.steps[0]!
  const width = sharedLists(sequence)[0]![0]?.count
  if (width === undefined) return undefined
  const total = 4 * rounds
  if (total > MAX_ROUNDS || total * width > MAX_STATE.keys || total * measure(request).bytes > MAX_STATE.bytes) return undefined
  // A definition replaces the one before it.
  return name === 'define' ? widen(structuredClone(sequence), 4 * width, 1) : widen(structuredClone(sequence), width, total)
}

/** Makes one part of a sequence larger. It applies to the sequence for which it was made, and to any copy of that. */
type Growth = (sequence: Sequence, random: Seeded) => void

/** Returns a growth for each list and each string that the first step stores, and for the range queries of the others. */
function growthsOf(original: Sequence): Growth[] {
  const growths = new Map<string, Growth[]>()
  const add = (id: string, growth: Growth): void => void growths.set(id, [...(growths.get(id) ?? []), growth])
  const shared = sharedLists(original).flat()
  for (const [step, { request }] of original.steps.entries()) {
    const results = resultsOf(request)
    const elements = lists(results).map(({ node }) => node)
    const roots = step === 0 ? nodesOf(results).filter(({ name }) => /writes$/i.test(name)) : []
    const parts = [...roots.flatMap(nodesOf), ...elements.filter(({ name }) => name.endsWith('.rangeQueriesInfo'))]
    for (const part of parts) {
      const position = nodesOf(request).indexOf(part)
      const locate = ({ steps }: Sequence) => descendants(steps[step]!.request)[position]!
      const id = `${step} ${part.name} ${isFragment(part) ? part.text : ''}`
      // The other changes to JSON make it malformed, which the random mutations try.
      if (part.text !== undefined && (!isFragment(part) || /^\w+"/.test(part.text)))
        add(`${id} padded`, (sequence, random) => {
          const padding = random.pick([2 ** 11, 2 ** 15, 2 ** 20])
          // A key or a name must stay the same in all steps.
          const isName = /(key|keyHash|name)$/.test(part.name)
          const same = isName ? sequence.steps.flatMap((each) => nodesOf(resultsOf(each.request))) : [locate(sequence).node]
          for (const node of same) if (node.text === part.text) node.padding = padding
        })
      if (!elements.includes(part) || shared.includes(part) || (isFragment(part) && !/\d,$/.test(part.text!))) continue
      for (const form of part.fields === undefined ? ['equal'] : ['equal', 'distinct', 'empty'])
        add(`${id} ${form}`, (sequence, random) => {
          const { node, parent } = locate(sequence)
          const tail = { ...structuredClone(node), count: random.pick([200, 1_000, 8_000]), isDistinct: form === 'distinct' }
          parent.fields!.splice(parent.fields!.indexOf(node) + 1, 0, form === 'empty' ? { ...tail, fields: [] } : tail)
        })
    }
  }
  // A field may occur several times, and one of its occurrences grows.
  return [...growths.values()].map((same) => (sequence, random) => random.pick(same)(sequence, random))
}

/** Yields each ordinary sequence widened, and then with each of its parts grown. The sequences take turns. */
export function* sweepSequences(ordinary: readonly Sequence[], random: Seeded): Generator<Sequence, undefined> {
  for (const sequence of ordinary) yield fill(structuredClone(sequence))
  const plans = ordinary.map((sequence) => ({ sequence, growths: growthsOf(sequence) }))
  while (plans.some(({ growths }) => growths.length > 0))
    for (const { sequence, growths } of plans)
      for (const grow of growths.splice(random.below(growths.length), 1)) {
        const copy = structuredClone(sequence)
        grow(copy, random)
        yield fill(copy)
      }
}

type Mutation = (sequence: Sequence, random: Seeded, donor: Sequence) => void

const grow: Mutation = (sequence, random) => random.pick(growthsOf(sequence))?.(sequence, random)

const MUTATIONS: readonly Mutation[] = [
  grow,
  grow,
  // Any change that a single request may get. Most of them go to the results, because only those meet the state.
  ({ steps }, random, donor) => {
    const { request } = random.chance(50) ? steps[0]! : random.pick(steps)
    const part = random.chance(75) ? resultsOf(request) : request
    Object.assign(part, mutate(part, random.pick(donor.steps).request, random))
  },
  ({ steps }, random) => {
    const endorsement = find(random.pick(steps).request, '.endorsements')
    if (endorsement !== undefined) Object.assign(endorsement, { count: magnitude(random, 120), isDistinct: true })
  },
  ({ steps }, random, donor) => {
    const step = { ...structuredClone(random.pick(donor.steps)), rounds: 1 }
    if (steps.length < MAX_STEPS) steps.splice(1 + random.below(steps.length), 0, step)
  },
  ({ steps }, random) => {
    if (steps.length > 2) steps.splice(1 + random.below(steps.length - 1), 1)
  },
]

/** Returns a changed copy of a sequence. It may take parts of the donor. */
export function mutateSequence(original: Sequence, donor: Sequence, random: Seeded): Sequence {
  const sequence = widen(structuredClone(original), 1, 1)
  for (let left = 1 + random.below(3); left > 0; left--) random.pick(MUTATIONS)(sequence, random, donor)
  return fill(sequence)
}
