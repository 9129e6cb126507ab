import { lastOfSpan } from '../agreement/span-bounds.ts'
import type { SpanContext } from '../agreement/types.ts'
import { type Link, valueOfLink } from '../format/links.ts'
import { fromValue } from '../format/values.ts'
import type { Value } from './ports.ts'

/** A link whose ancestors are all known, and fit together. */
export interface Branch extends Link {
  readonly value: Value
  readonly previous: Branch | undefined
  /** The nearest ancestor that has a block. */
  readonly previousBlock: Branch | undefined
  /** Whether it ends with a config block or with the span's last block, so that only empty links can follow. */
  readonly isClosed: boolean
  /** The number of empty links with which it ends. */
  readonly emptyLinks: number
}

/** The values of one span, with their parents. In a protocol for one block, each value is a link without a parent, and is its own block. */
export class LinkTree {
  /** The number of the last block in this consenter's chain. */
  tip: number
  /** The last height of the span. */
  readonly last: number
  private readonly context: SpanContext
  private readonly branches = new Map<Value, Branch>()
  /** The links whose parent is unknown, or does not fit them. */
  private readonly loose = new Map<Value, Link>()

  constructor(context: SpanContext, tip: number) {
    this.context = context
    this.tip = tip
    this.last = lastOfSpan(context.height, context.setup.isChained)
    for (const record of context.records) if (record.type === 'link') this.add([record.link])
  }

  /** The last block that needs no more agreement. A span can open one block ahead of the tip. */
  get base(): number {
    return Math.max(this.tip, this.context.height - 1)
  }

  get(value: Value): Branch | undefined {
    if (this.context.setup.isChained) return this.branches.get(value)
    // Nothing that needs the round or the proposer of a link applies to a value without a parent.
    return this.attach(value, { parent: undefined, round: 0, proposer: 0, block: value, number: this.last }, undefined)
  }

  /** Returns the branches that end with a block. A leader may have proposed it in several rounds. */
  endingWith(block: Value): Branch[] {
    return this.context.setup.isChained ? [...this.branches.values()].filter((each) => each.block === block) : [this.get(block)!]
  }

  /** Adds links, and returns the values that have become known with all their ancestors. */
  add(links: readonly Link[]): Value[] {
    const added: Value[] = []
    for (const link of links) {
      const value = valueOfLink(link)
      if (!this.branches.has(value)) this.loose.set(value, link)
    }
    for (const [value, link] of [...this.loose].sort(([, a], [, b]) => a.round - b.round)) {
      const previous = link.parent && this.branches.get(link.parent)
      if ((link.parent !== undefined && previous === undefined) || !this.fits(link, previous)) continue
      this.loose.delete(value)
      this.branches.set(value, this.attach(value, link, previous))
      added.push(value)
    }
    return added
  }

  /** Returns the newest value among a value and its ancestors whose link this consenter lacks. */
  unknownIn(value: Value): Value | undefined {
    let [oldest, round]: [Value | undefined, number] = [value, Number.POSITIVE_INFINITY]
    for (let link = this.loose.get(value); link !== undefined; link = oldest && this.loose.get(oldest)) {
      // Rounds must fall, or a faulty leader could supply ancestors without end.
      if (link.round >= round) return undefined
      ;[oldest, round] = [link.parent, link.round]
    }
    return oldest !== undefined && this.get(oldest) === undefined ? oldest : undefined
  }

  /** Returns whether the blocks of a branch go on where this consenter's chain ends. */
  continuesChain(branch: Branch): boolean {
    return branch.number >= this.base
  }

  /** Returns the links of a branch that have a block beyond the chain, oldest first. */
  pendingIn(branch: Branch): Branch[] {
    const pending: Branch[] = []
    for (let each = lastBlockOf(branch); each !== undefined && each.number > this.base; each = each.previousBlock)
      pending.push(each)
    return pending.reverse()
  }

  private fits(link: Link, previous: Branch | undefined): boolean {
    const { block, round, proposer, number } = link
    if (number > this.last || (block !== undefined && fromValue(block).proposer !== proposer)) return false
    if (previous === undefined) return numberBefore(link) === this.context.height - 1
    return numberBefore(link) === previous.number && round > previous.round && (block === undefined || !previous.isClosed)
  }

  private attach(value: Value, link: Link, previous: Branch | undefined): Branch {
    const isClosed = link.number === this.last || previous?.isClosed === true || fromValue(value).isConfig
    const emptyLinks = link.block === undefined ? (previous?.emptyLinks ?? 0) + 1 : 0
    return { ...link, value, emptyLinks, previous, previousBlock: previous && lastBlockOf(previous), isClosed }
  }
}

/** Returns the number of the block on which a link builds. */
export function numberBefore({ block, number }: Link): number {
  return block === undefined ? number : number - 1
}

/** Returns whether a branch is another one, or a descendant of it. */
export function extendsBranch(branch: Branch, ancestor: Branch): boolean {
  return ancestryOf(branch).find(({ round }) => round <= ancestor.round)?.value === ancestor.value
}

/** Yields a branch and its ancestors, newest first. */
export function* ancestryOf(branch: Branch): Generator<Branch> {
  for (let each: Branch | undefined = branch; each !== undefined; each = each.previous) yield each
}

export function linkOf({ parent, round, proposer, block, number }: Link): Link {
  return { parent, round, proposer, block, number }
}

function lastBlockOf(branch: Branch): Branch | undefined {
  return branch.block === undefined ? branch.previousBlock : branch
}
