// The mutations know the structure of messages, but no attack: each picks its fields at random.
import type { Seeded } from '../seeded.ts'
import { KEY_KINDS } from './certificates.ts'
import { descendants, emptyNode, fieldsOf, measure, type Node } from './tree.ts'

/** Slightly more than the default AbsoluteMaxBytes. */
const MAX_BYTES = 11 * 2 ** 20
/** Most inputs have at most this size, so that the search tries many. It enlarges the most promising ones. */
export const SMALL_BYTES = 2 ** 17
/** Making certificates and signatures takes the search much longer than checking them takes a peer. */
const MAX_SIGNED = 600
const MAX_NODES = 300

type Mutation = (root: Node, random: Seeded, donor: Node) => void

/** Returns a number up to `limit` whose logarithm is uniform. */
export const magnitude = (random: Seeded, limit: number): number => Math.ceil(limit ** (random.below(1001) / 1000))

/** Returns the nodes that are elements of a list or a map. */
export const lists = (root: Node): ReturnType<typeof descendants> =>
  descendants(root).filter(({ node, parent }) =>
    fieldsOf(parent.type!).some(([name, { cardinality }]) => name === node.name && cardinality !== 'single'),
  )

/** Only a list can usefully grow, but a decoder must also cope with a single field that is repeated. */
function pickList(root: Node, random: Seeded): Node | undefined {
  const found = lists(root)
  return random.pick(found.length > 0 && random.chance(90) ? found : descendants(root))?.node
}

const pickWhere = (root: Node, random: Seeded, test: (node: Node) => boolean): Node | undefined =>
  random.pick(descendants(root).filter(({ node }) => test(node)))?.node

const grow: Mutation = (root, random) => {
  const node = pickList(root, random)
  if (node === undefined) return
  node.count = Math.max(2, node.count * magnitude(random, node.count > 1 ? 30 : 30_000))
  if (random.chance(50)) node.isDistinct = random.chance(70)
}

/** Removes parts of an element, so that more elements fit. */
function thin(node: Node, random: Seeded): void {
  const share = random.pick([30, 70, 100])
  if (node.fields !== undefined) node.fields = node.fields.filter(() => !random.chance(share))
  else if (node.text !== undefined && node.certificate === undefined)
    Object.assign(node, { text: node.text.slice(0, random.below(2)), padding: 0 })
}

const MUTATIONS: readonly Mutation[] = [
  grow,
  grow,
  // Two lists whose lengths multiply are expensive only when both are long.
  (root, random, donor) => {
    for (let i = 0; i < 2 + random.below(2); i++) grow(root, random, donor)
  },
  // A list gets a long tail of smaller elements.
  (root, random) => {
    const node = pickList(root, random)
    const { parent } = descendants(root).find((each) => each.node === node) ?? {}
    if (node === undefined || parent === undefined) return
    const tail = { ...structuredClone(node), count: magnitude(random, 300_000), isDistinct: random.chance(50) }
    thin(tail, random)
    parent.fields!.splice(parent.fields!.indexOf(node) + 1, 0, tail)
  },
  (root, random) => {
    const node = pickWhere(root, random, ({ count }) => count > 1)
    if (node !== undefined) node.count = Math.ceil((node.count * random.pick([1, 5, 8, 12, 15, 20, 40])) / 10)
  },
  (root, random) => {
    const node = pickWhere(root, random, ({ count }) => count > 1)
    if (node !== undefined) thin(random.pick([node, ...descendants(node).map((each) => each.node)]), random)
  },
  (root, random) => {
    const node = pickWhere(root, random, ({ text }) => text !== undefined)
    if (node !== undefined) node.padding = magnitude(random, random.pick([600, MAX_BYTES]))
  },
  (root, random) => {
    const node = pickWhere(root, random, ({ certificate }) => certificate !== undefined)
    if (node !== undefined) node.certificate = { key: random.pick(KEY_KINDS), isForged: random.chance(30) }
  },
  (root, random) => {
    const node = pickWhere(root, random, ({ number }) => number !== undefined)
    if (node !== undefined) node.number = random.chance(30) ? 0 : magnitude(random, 2 ** 31)
  },
  // A field that the message lacks, empty or with the content that it has elsewhere.
  (root, random, donor) => {
    const parent = pickWhere(root, random, ({ fields }) => fields !== undefined) ?? root
    const [name, field] = random.pick(fieldsOf(parent.type!))
    const known = pickWhere(donor, random, (each) => each.name === name)
    parent.fields!.push(known === undefined ? emptyNode(name, field) : structuredClone(known))
  },
  (root, random) => {
    const { node, parent } = random.pick(descendants(root)) ?? {}
    if (parent !== undefined) parent.fields = parent.fields!.filter((each) => each !== node)
  },
]

/** Multiplies the length of the longest list, or else of the longest string. Returns false if that changes nothing. */
export function scale(root: Node, factorOf: (length: number) => number): boolean {
  const nodes = descendants(root).map(({ node }) => node)
  const sizeOf = (node: Node): number => Math.max(node.count, (node.padding ?? 0) / 64)
  const largest = nodes.reduce<Node | undefined>((a, b) => (a === undefined || sizeOf(b) > sizeOf(a) ? b : a), undefined)
  if (largest === undefined || sizeOf(largest) <= 1) return false
  const factor = factorOf(sizeOf(largest))
  if (largest.count === sizeOf(largest)) largest.count = Math.max(1, Math.floor(largest.count * factor))
  else largest.padding = Math.floor(largest.padding! * factor)
  return true
}

/** Returns how many times larger a tree could be, and still be built and sent. */
export function headroom(root: Node): number {
  const { bytes, signed } = measure(root)
  // An ordinary transaction has a few certificates and signatures, which do not grow with it.
  return Math.min(MAX_BYTES / bytes, signed > 20 ? MAX_SIGNED / signed : Number.POSITIVE_INFINITY)
}

/** Shrinks a tree until it can be built and sent. */
export function fit(root: Node, maxBytes = MAX_BYTES): Node {
  for (let size = measure(root); size.bytes > maxBytes || size.signed > MAX_SIGNED; size = measure(root)) {
    const signers = descendants(root).filter(({ node }) => node.isDistinct && node.count > 1 && measure(node).signed > 0)
    if (size.signed > MAX_SIGNED && signers.length > 0) for (const { node } of signers) node.count = Math.floor(node.count * 0.7)
    else if (!scale(root, () => 0.7)) break
  }
  return root
}

/** Returns a changed copy of a tree. It may take parts of the donor. */
export function mutate(tree: Node, donor: Node, random: Seeded): Node {
  const root = structuredClone(tree)
  for (let left = 1 + random.below(3); left > 0; left--) random.pick(MUTATIONS)(root, random, donor)
  return descendants(root).length > MAX_NODES ? tree : fit(root, random.chance(85) ? SMALL_BYTES : MAX_BYTES)
}
