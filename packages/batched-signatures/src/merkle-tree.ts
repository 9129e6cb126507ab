// The tree of "Batch Signing for TLS" (draft-davidben-tls-batch-signing), over SHA-256. It differs from the draft in two ways. The salt is
// hashed into the leaf instead of being its sibling, which is shorter. A node without a sibling moves up unchanged, as in RFC 6962: the
// draft pairs it with a copy of another node, whose messages then have a second valid path.

import { hash } from 'node:crypto'

/** A SHA-256 hash as a latin1 string, which takes much less time to allocate than a Buffer. */
export type Digest = string

export const DIGEST_BYTES = 32
/** A path shows the hashes of other messages' leaves. The salt keeps anyone from testing a guess of such a message. */
export const SALT_BYTES = 16

/** What leads from one message to the root. */
export interface Path {
  readonly salt: Uint8Array
  /** The siblings, from the leaf upward. */
  readonly siblings: readonly Digest[]
  /** Bit i is set if `siblings[i]` is on the left. */
  readonly sides: number
}

// The first bytes separate the domains, so a leaf is never an inner node. The buffers are reused, because hashing is synchronous.
const LEAF = Buffer.alloc(1 + SALT_BYTES + DIGEST_BYTES, 0)
const NODE = Buffer.alloc(1 + 2 * DIGEST_BYTES, 1)

/**
 * No other message that a key signs starts like this. In Fabric's formats each starts with a protobuf field or with text, and 0 is neither.
 * A key may also serve TLS, where a client of TLS 1.2 chooses the first 32 bytes and TLS 1.3 starts with spaces.
 */
const ROOT_PREFIX = Buffer.concat([Buffer.alloc(64), Buffer.from('Heddle batch signature v1\0')])

/** The paths of a batch share their upper nodes, and arrive together. These are hashes and no verdicts, so all nodes of a process share them. */
const parents = new Map<string, Digest>()
const MAX_CACHED_NODES = 256

export function digestOf(bytes: Uint8Array): Digest {
  return hash('sha256', bytes, 'binary')
}

function leafOf(message: Uint8Array, salt: Uint8Array): Digest {
  LEAF.set(salt, 1)
  LEAF.write(digestOf(message), 1 + SALT_BYTES, 'latin1')
  return digestOf(LEAF)
}

function parentOf(left: Digest, right: Digest): Digest {
  const children = left + right
  let parent = parents.get(children)
  if (parent === undefined) {
    NODE.write(children, 1, 'latin1')
    parent = digestOf(NODE)
    if (parents.size === MAX_CACHED_NODES) parents.clear()
    parents.set(children, parent)
  }
  return parent
}

/** @param salts SALT_BYTES random bytes for each message */
export function buildTree(messages: readonly Uint8Array[], salts: Uint8Array): { root: Digest; paths: readonly Path[] } {
  const paths = messages.map((_, i) => ({
    salt: salts.subarray(i * SALT_BYTES, (i + 1) * SALT_BYTES),
    siblings: [] as Digest[],
    sides: 0,
  }))
  let level = messages.map((message, i) => leafOf(message, paths[i]!.salt))
  for (let height = 0; level.length > 1; height++) {
    for (const [leaf, path] of paths.entries()) {
      const position = leaf >> height
      const sibling = level[position ^ 1]
      if (sibling === undefined) continue
      path.sides |= (position & 1) << path.siblings.length
      path.siblings.push(sibling)
    }
    const above: Digest[] = []
    for (let i = 0; i < level.length; i += 2) above.push(i + 1 < level.length ? parentOf(level[i]!, level[i + 1]!) : level[i]!)
    level = above
  }
  return { root: level[0]!, paths }
}

/** Returns the root that a path leads to from a message. */
export function rootOf(message: Uint8Array, { salt, siblings, sides }: Path): Digest {
  return siblings.reduce(
    (node, sibling, i) => ((sides >> i) & 1 ? parentOf(sibling, node) : parentOf(node, sibling)),
    leafOf(message, salt),
  )
}

/** Returns the message that the key signs for a tree. */
export function rootMessage(root: Digest): Uint8Array {
  return Buffer.concat([ROOT_PREFIX, Buffer.from(root, 'latin1')])
}
