import type { DropReason, SpanContext } from '../agreement/types.ts'
import { valueOfLink } from '../format/links.ts'
import type { HeightMessage, VoteMessage } from '../format/messages.ts'
import type { NamedBatch } from '../format/values.ts'
import { MAX_LINKS_PER_MESSAGE } from '../limits.ts'
import { ancestryOf, type Branch, type LinkTree, linkOf } from './link-tree.ts'
import type { Value } from './ports.ts'

/**
 * Keeps the valid batches of one span, by the values of their links. A consenter logs the links and batches of a value before its first vote
 * for it, so a value with a certificate can be fetched from a correct consenter, even if a faulty leader has proposed it to only some and
 * they have restarted since.
 */
export class BatchKeeper {
  private readonly context: SpanContext
  private readonly links: LinkTree
  private readonly batches = new Map<Value, NamedBatch>()
  private readonly loggedBatches = new Set<Value>()
  private readonly loggedLinks = new Set<Value>()
  /** The answers of this period, by receiver and type. A request is small, and its answer is large. */
  private readonly served = new Set<string>()
  /** The senders and values of the answers that this consenter has followed. */
  private readonly followed = new Set<string>()
  private periods = 0
  private lastAsked: number

  constructor(context: SpanContext, links: LinkTree) {
    this.context = context
    this.links = links
    this.lastAsked = context.self
    for (const record of context.records) {
      if (record.type === 'link') this.loggedLinks.add(valueOfLink(record.link))
      if (record.type !== 'batch') continue
      this.batches.set(record.value, record.batch)
      this.loggedBatches.add(record.value)
    }
  }

  get(value: Value): NamedBatch | undefined {
    return this.batches.get(value)
  }

  add(value: Value, batch: NamedBatch): void {
    if (!this.batches.has(value)) this.batches.set(value, batch)
  }

  /** Returns the valid batches that a value adds to the chain, oldest first, or undefined unless this consenter has them all. */
  pendingIn(value: Value): NamedBatch[] | undefined {
    const branch = this.links.get(value)
    if (branch === undefined || !this.links.continuesChain(branch)) return undefined
    const batches = this.links.pendingIn(branch).map((each) => this.batches.get(each.value))
    return batches.includes(undefined) ? undefined : (batches as NamedBatch[])
  }

  /** Returns the value whose link or batch this consenter needs next to validate a value. A batch is validated after those before it. */
  missingIn(value: Value): Value | undefined {
    const branch = this.links.get(value)
    if (branch === undefined) return this.links.unknownIn(value)
    if (!this.links.continuesChain(branch)) return undefined
    return this.links.pendingIn(branch).find((each) => !this.batches.has(each.value))?.value
  }

  /** Has the envelopes validated that a consenter names for a value, which must be the one that `missingIn` returns. */
  validate(link: Value, round: number | undefined, ids: readonly string[], from: number): void {
    const { block, number, parent } = this.links.get(link)!
    const after = parent === undefined ? [] : this.pendingIn(parent)!
    this.context.output.validations.push({ height: number, round, value: block!, ids, from, link, after })
  }

  /** Logs the links and batches of a value, as far as this consenter has them and has not logged them yet. */
  log(value: Value): void {
    const { height, output, setup } = this.context
    const branch = this.links.get(value)
    if (branch === undefined) return
    const links: Branch[] = []
    for (const each of setup.isChained ? ancestryOf(branch) : []) {
      if (this.loggedLinks.has(each.value)) break
      this.loggedLinks.add(each.value)
      links.push(each)
    }
    for (const each of links.reverse()) output.records.push({ type: 'link', height, link: linkOf(each) })
    for (const { value } of this.links.pendingIn(branch)) {
      const batch = this.batches.get(value)
      if (batch === undefined || this.loggedBatches.has(value)) continue
      this.loggedBatches.add(value)
      output.records.push({ type: 'batch', height, value, batch })
    }
  }

  /** Lets the others fetch the envelopes of a known value, and returns what a message says of it and of some of its ancestors. */
  share(value: Value, links = 1): Pick<VoteMessage, 'ids' | 'links'> {
    const [branch, batch] = [this.links.get(value)!, this.batches.get(value)]
    if (batch !== undefined) this.context.output.shared.push({ height: branch.number, batch })
    const ids = batch?.ids ?? []
    return this.context.setup.isChained ? { ids, links: [...ancestryOf(branch).take(links).map(linkOf)] } : { ids }
  }

  /** Drops the batches that the chain has passed. Other consenters fetch those as blocks. */
  prune(): void {
    for (const value of this.batches.keys()) if (this.links.get(value)!.number <= this.links.tip) this.batches.delete(value)
  }

  /** Sends the answer to a request, or returns why not. */
  serve(to: number, message: HeightMessage | undefined): DropReason | undefined {
    if (message === undefined || this.served.has(`${to} ${message.type}`)) return 'late'
    this.served.add(`${to} ${message.type}`)
    this.context.output.messages.push({ message, to })
    return undefined
  }

  /** Most heights end within their first period. A faulty consenter could otherwise have every consenter send it every batch. */
  serveBatch(to: number, value: Value): DropReason | undefined {
    const { height, setup } = this.context
    const isKnown = setup.isChained ? this.links.get(value) !== undefined : this.batches.has(value)
    if (this.periods === 0 || !isKnown) return 'late'
    return this.serve(to, { type: 'batch', height, value, ...this.share(value, MAX_LINKS_PER_MESSAGE) })
  }

  /** Follows the answer to a request for a batch. The ids may be false, so each sender gets one attempt. */
  offered(from: number, { value, ids }: HeightMessage & { type: 'batch' }): DropReason | undefined {
    // A consenter may know a link without its batch.
    const hasOnlyLinks = this.context.setup.isChained && ids.length === 0
    if (hasOnlyLinks || this.links.get(value) === undefined || this.missingIn(value) !== value) return undefined
    if (this.followed.has(`${from} ${value}`)) return 'duplicate'
    this.followed.add(`${from} ${value}`)
    this.validate(value, undefined, ids, from)
    return undefined
  }

  /** Begins a new period, in which the next f + 1 consenters are asked for one of the missing values. Those take turns, since one may not exist. */
  nextPeriod(missing: readonly Value[]): void {
    const { committee, self, height, output } = this.context
    const value = missing[this.periods++ % missing.length]
    this.served.clear()
    if (value === undefined) return
    for (let asked = 0; asked <= committee.maxFaults; ) {
      this.lastAsked = committee.after(this.lastAsked, 1)
      if (this.lastAsked === self) continue
      output.messages.push({ message: { type: 'batch-request', height, value }, to: this.lastAsked })
      asked++
    }
  }
}
