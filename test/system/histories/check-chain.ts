// Checks a channel's chain by replaying every transaction serially on the model.
import { ChannelModel, compareKeys, type Effects, type Height, isWithin, matches, type PastStates, scopeOf } from './model.ts'
import type { Step } from './script.ts'

const VALID = 0
const DUPLICATE = 9
const POLICY_FAILURE = 10
const MVCC = 11
const PHANTOM = 12
const MAX_COMPLAINTS = 8

/** A client call and its result. */
export interface Attempt {
  /** Empty for an evaluation. */
  readonly txId: string
  readonly client: string
  readonly channel: string
  readonly chaincode: string
  readonly steps: readonly Step[]
  readonly endorsers: readonly string[]
  readonly seen: readonly unknown[]
  /** The minimum and maximum height of the state on which it was simulated. */
  readonly from: number
  readonly to: number
  ordered: boolean
  status: { readonly block: number; readonly code: number } | undefined
}

export interface SeenBlock {
  readonly number: number
  readonly transactions: readonly { readonly txId: string; readonly code: number }[]
}

export interface SeenEvent {
  readonly block: number
  readonly txId: string
  readonly name: string
  readonly payload: string
}

/** The alternative sets of MSP IDs that satisfy a policy. All members of one set must endorse. */
type Endorsement = readonly (readonly string[])[]

export interface Rules {
  readonly endorsement: ReadonlyMap<string, Endorsement>
  /** The organizations of each serialized key-level policy, keyed by its base64. */
  readonly policies: ReadonlyMap<string, readonly string[]>
}

export interface ChainReport {
  readonly model: ChannelModel
  /** The state after each block. */
  readonly states: readonly ChannelModel[]
  readonly events: ReadonlyMap<string, readonly SeenEvent[]>
  readonly complaints: readonly string[]
  /** The transaction counts by validation code. */
  readonly codes: ReadonlyMap<number, number>
}

export function checkChain(
  chain: readonly SeenBlock[],
  attempts: readonly Attempt[],
  rules: Rules,
  pastStates: PastStates,
): ChainReport {
  const replay = new Replay(attempts, rules, pastStates)
  for (const block of chain) replay.block(block)
  return replay.end(chain.length)
}

class Replay {
  private readonly attempts: readonly Attempt[]
  private readonly known: ReadonlyMap<string, Attempt>
  private readonly rules: Rules
  private readonly pastStates: PastStates
  private readonly model = new ChannelModel()
  private readonly states: ChannelModel[] = []
  private readonly events = new Map<string, SeenEvent[]>()
  private readonly complaints: string[] = []
  private readonly codes = new Map<number, number>()
  /** The first occurrence of each transaction. */
  private readonly positions = new Map<string, { readonly block: number; readonly code: number }>()
  /** The writes of valid transactions. `defined` is the last block with a chaincode definition. */
  private readonly written: { readonly namespace: string; readonly key: string; readonly at: Height }[] = []
  private defined = -1

  constructor(attempts: readonly Attempt[], rules: Rules, pastStates: PastStates) {
    this.attempts = attempts
    this.known = new Map(attempts.filter(({ txId }) => txId !== '').map((attempt) => [attempt.txId, attempt]))
    this.rules = rules
    this.pastStates = pastStates
  }

  block({ number, transactions }: SeenBlock): void {
    // Policies come from the state before the block. Changing one within the block invalidates later writes to that
    // key.
    const verdicts = new Map<number, number>()
    const changed = new Set<string>()
    const first = new Set<string>()
    for (const [i, { txId }] of transactions.entries()) {
      const attempt = this.known.get(txId)
      if (attempt === undefined) continue
      const effects = this.run(attempt)
      if (this.positions.has(txId)) verdicts.set(i, DUPLICATE)
      else if (!this.isEndorsed(attempt, effects, changed)) verdicts.set(i, POLICY_FAILURE)
      else if (first.has(txId)) verdicts.set(i, DUPLICATE)
      else first.add(txId)
    }
    for (const [i, { txId, code }] of transactions.entries()) {
      this.codes.set(code, (this.codes.get(code) ?? 0) + 1)
      const attempt = this.known.get(txId)
      const isRepeat = this.positions.has(txId) || transactions.findIndex((each) => each.txId === txId) < i
      if (attempt === undefined) this.foreign(number, txId, code, isRepeat)
      else this.transaction({ block: number, tx: i }, attempt, code, verdicts.get(i))
    }
    for (const { txId, code } of transactions) {
      const known = this.positions.get(txId)
      // Among copies in one block, the first that is not a duplicate counts.
      if (known === undefined || (known.block === number && known.code === DUPLICATE))
        this.positions.set(txId, { block: number, code })
    }
    for (const expired of this.model.expire(number))
      this.written.push({ ...expired, at: { block: number, tx: transactions.length } })
    this.states[number] = this.model.clone()
  }

  end(height: number): ChainReport {
    for (const attempt of this.attempts) {
      this.checkSnapshot(attempt, height)
      const position = this.positions.get(attempt.txId)
      if (attempt.ordered && position === undefined) this.complain(attempt, 'was acknowledged as ordered but is missing')
      const { status } = attempt
      if (status === undefined || (position?.block === status.block && position.code === status.code)) continue
      this.complain(
        attempt,
        `was reported as code ${status.code} in block ${status.block}, the chain has ${JSON.stringify(position)}`,
      )
    }
    return {
      model: this.model,
      states: this.states,
      events: this.events,
      complaints: this.complaints,
      codes: this.codes,
    }
  }

  /** Checks a chaincode definition or config update. */
  private foreign(block: number, txId: string, code: number, isRepeat: boolean): void {
    if (code === VALID) this.defined = block
    // An administrator's gateway also resends a transaction when an orderer fails before responding, and a retried
    // deployment can conflict with the writes of its first attempt.
    else if (code !== MVCC && (code !== DUPLICATE || !isRepeat))
      this.note(`${txId} in block ${block}, which no client sent, is code ${code}`)
  }

  private transaction(at: Height, attempt: Attempt, code: number, expected: number | undefined): void {
    if (expected !== undefined) {
      if (code !== expected) this.complain(attempt, `is code ${code} in block ${at.block}, but should be ${expected}`)
      if (code !== VALID) return
    }
    const effects = this.run(attempt)
    if (code === MVCC || code === PHANTOM) {
      if (!this.mayConflict(attempt, effects))
        this.complain(attempt, `is code ${code} in block ${at.block}, but its reads are unchanged`)
      return
    }
    if (code !== VALID) {
      this.complain(attempt, `is code ${code} in block ${at.block}`)
      return
    }
    if (effects.thrown) this.complain(attempt, `is valid in block ${at.block}, but threw`)
    else if (!matches(effects.seen, attempt.seen))
      this.complain(attempt, `is valid in block ${at.block}, but read the wrong state: ${difference(effects.seen, attempt.seen)}`)
    const stale = this.staleRead(attempt, effects)
    if (stale !== undefined)
      this.complain(attempt, `is valid in block ${at.block}, but ${stale} had changed since it was endorsed`)
    this.model.apply(effects, at, attempt.txId)
    for (const changes of [effects.writes, effects.policies])
      for (const [namespace, keys] of changes) for (const key of keys.keys()) this.written.push({ namespace, key, at })
    if (effects.event === undefined) return
    const [name, payload] = effects.event
    if (!this.events.has(attempt.chaincode)) this.events.set(attempt.chaincode, [])
    this.events.get(attempt.chaincode)!.push({ block: at.block, txId: attempt.txId, name, payload })
  }

  private run({ chaincode, steps }: Attempt): Effects {
    return this.model.run(chaincode, steps, 'valid', this.pastStates)
  }

  private isEndorsed({ chaincode, endorsers }: Attempt, { writes, policies }: Effects, changed: Set<string>): boolean {
    const endorsed = (ways: Endorsement): boolean => ways.some((all) => all.every((mspId) => endorsers.includes(mspId)))
    const namespaces = [...new Set([...writes.keys(), ...policies.keys()])]
    for (const name of new Set([chaincode, ...namespaces.map((namespace) => scopeOf(namespace).chaincode)])) {
      const ofChaincode = this.rules.endorsement.get(name)!
      const written = namespaces.filter((namespace) => scopeOf(namespace).chaincode === name)
      // A written key needs its own policy, else that of its collection, else that of the chaincode.
      const holds = (namespace: string, key: string): boolean => {
        if (changed.has(JSON.stringify([namespace, key]))) return false
        const policy = this.model.get(namespace, key)?.policy ?? ''
        const endorser = scopeOf(namespace).collection?.endorser
        return endorsed(policy !== '' ? [this.rules.policies.get(policy)!] : endorser === undefined ? ofChaincode : [[endorser]])
      }
      if (written.length === 0 && !endorsed(ofChaincode)) return false
      for (const namespace of written)
        for (const key of [...(writes.get(namespace)?.keys() ?? []), ...(policies.get(namespace)?.keys() ?? [])])
          if (!holds(namespace, key)) return false
      for (const namespace of written)
        for (const key of policies.get(namespace)?.keys() ?? []) changed.add(JSON.stringify([namespace, key]))
    }
    return true
  }

  /** Returns whether anything it read was written after the oldest state on which it can have been simulated. */
  private mayConflict({ from }: Attempt, { reads, ranges, queried }: Effects): boolean {
    if (this.defined >= from) return true
    return this.written.some(
      ({ namespace, key, at }) =>
        at.block >= from &&
        (reads.get(namespace)?.has(key) === true ||
          queried.has(namespace) ||
          ranges.some((range) => range.namespace === namespace && isWithin(key, range.start, range.end))),
    )
  }

  /** Returns a key that it read and that was written after the newest state on which it can have been simulated. */
  private staleRead({ to }: Attempt, { reads, ranges }: Effects): string | undefined {
    const isNew = (namespace: string, key: string): boolean => (this.model.get(namespace, key)?.at.block ?? -1) >= to
    for (const [namespace, keys] of reads) for (const key of keys) if (isNew(namespace, key)) return JSON.stringify(key)
    for (const { namespace, start, end, isComplete } of ranges)
      if (isComplete)
        for (const [key] of this.model.range(namespace, start, end)) if (isNew(namespace, key)) return JSON.stringify(key)
    return undefined
  }

  /** Checks that a transaction, valid or not, saw the state at a single block boundary. */
  private checkSnapshot(attempt: Attempt, height: number): void {
    const { from, to } = attempt
    const [first, last] = [Math.max(from, 1), Math.min(to, height)]
    const saw = (blocks: number): string | undefined => this.differenceFrom(attempt, blocks)
    for (let blocks = first; blocks <= last; blocks++) if (saw(blocks) === undefined) return
    const others = Array.from({ length: height }, (_, i) => i + 1).filter((blocks) => saw(blocks) === undefined)
    const where = others.length === 0 ? 'nor at any other height' : `but matches height ${others.join()}`
    this.complain(attempt, `matches no state at heights ${from} to ${to}, ${where}: ${saw(first)}, or ${saw(last)}`)
  }

  private differenceFrom({ chaincode, steps, seen }: Attempt, blocks: number): string | undefined {
    const effects = this.states[blocks - 1]!.run(chaincode, steps, 'snapshot', this.pastStates)
    if (effects.thrown) return 'it throws'
    return matches(effects.seen, seen) ? undefined : difference(effects.seen, seen)
  }

  private complain({ txId, client, chaincode, steps }: Attempt, what: string): void {
    this.note(
      `${txId === '' ? 'an evaluation' : txId.slice(0, 8)} of ${client} ${what}\n    ${chaincode} ${JSON.stringify(steps)}`,
    )
  }

  private note(complaint: string): void {
    if (this.complaints.length < MAX_COMPLAINTS) this.complaints.push(complaint)
  }
}

/** Describes the first step that differs. */
export function difference(expected: readonly unknown[], seen: readonly unknown[]): string {
  const at = expected.findIndex((each, i) => !matches(each, seen[i]))
  const short = (value: unknown): string => (JSON.stringify(value) ?? 'nothing').slice(0, 600)
  return `step ${at} saw ${short(seen[at])}, not ${short(expected[at])}`
}

/** Returns the keys in which two lists of entries differ. */
export function differingKeys(
  pick: readonly (readonly [string, unknown])[],
  other: readonly (readonly [string, unknown])[],
): string[] {
  const [a, b] = [new Map(pick), new Map(other)]
  return [...new Set([...a.keys(), ...b.keys()])].filter((key) => a.get(key) !== b.get(key)).sort(compareKeys)
}
