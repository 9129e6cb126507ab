// Random mutations seldom grow two particular lists at once, and a fault that multiplies them shows nothing until both are long. Like the
// deterministic stages of AFL, the sweep therefore tries every list of the ordinary requests, and then every pair of lists.
import type { Seeded } from '../seeded.ts'
import { KEY_KINDS } from './certificates.ts'
import { fit, lists, SMALL_BYTES } from './mutate.ts'
import type { Single } from './ordinary.ts'
import { descendants, measure, type Node } from './tree.ts'

const PARTS = ['request', 'group', 'envelope'] as const

/** Appends elements to the last list of this name: empty ones, or distinct copies of the one that it has. */
interface Growth {
  readonly part: (typeof PARTS)[number]
  readonly name: string
  readonly isEmpty: boolean
}

const treeOf = ({ request, update }: Single, part: Growth['part']): Node | undefined =>
  part === 'request' ? request : update?.[part]

function growthsOf(input: Single): Growth[] {
  return PARTS.flatMap((part) => {
    const tree = treeOf(input, part)
    const names = new Set(tree === undefined ? [] : lists(tree).map(({ node }) => node.name))
    return [...names].flatMap((name) => [false, true].map((isEmpty) => ({ part, name, isEmpty })))
  })
}

function grown(ordinary: Single, growths: readonly Growth[], random: Seeded): Single {
  const input = structuredClone(ordinary)
  // An inner list comes later in the tree. It grows first, so that every element of the outer list has it.
  for (const { part, name, isEmpty } of growths.toReversed()) {
    const { node, parent } = lists(treeOf(input, part)!).findLast((each) => each.node.name === name)!
    const tail: Node = isEmpty
      ? { name, tag: node.tag, count: 1, isDistinct: false, text: '' }
      : { ...structuredClone(node), isDistinct: true }
    const key = random.pick(KEY_KINDS)
    for (const each of [tail, ...descendants(tail).map((inner) => inner.node)])
      if (each.certificate !== undefined) each.certificate = { key: part === 'group' ? key : 'original', isForged: false }
    const room = SMALL_BYTES / growths.length
    const inner = descendants(tail).find((each) => each.node.count > 1)?.node
    if (inner !== undefined) inner.count = Math.ceil(Math.sqrt(inner.count))
    tail.count = Math.ceil(room / measure(tail).bytes)
    parent.fields!.splice(parent.fields!.indexOf(node) + 1, 0, tail)
  }
  for (const part of PARTS) if (treeOf(input, part) !== undefined) fit(treeOf(input, part)!)
  return input
}

/** Yields the ordinary inputs with one list grown, and then with two, each group in random order. */
export function* sweep(ordinary: readonly Single[], random: Seeded): Generator<Single, undefined> {
  const plans = new Map<string, { readonly input: Single; readonly growths: readonly Growth[]; readonly rank: number }>()
  for (const input of ordinary) {
    const all = growthsOf(input)
    for (const [i, first] of all.entries())
      for (const growths of [
        [first],
        ...all.slice(i + 1).flatMap((second) => (second.name === first.name ? [] : [[first, second]])),
      ]) {
        const isUpdate = growths.some(({ part }) => part !== 'request')
        // A configuration with empty elements is refused, whatever else the input has.
        if (
          isUpdate !== (input.update !== undefined) ||
          (isUpdate && growths.length > 1 && growths.some(({ isEmpty }) => isEmpty))
        )
          continue
        plans.set(JSON.stringify([input.kind, growths]), {
          input,
          growths,
          rank: growths.length * 2 ** 20 + random.below(2 ** 20),
        })
      }
  }
  for (const { input, growths } of [...plans.values()].sort((a, b) => a.rank - b.rank)) yield grown(input, growths, random)
}
