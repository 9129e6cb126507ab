import type { Seal, Value, VoteMessage } from '@heddle/consensus-kit/quorum'
import type { SimNode, World } from '@heddle/testkit/simulator'

/** A node's votes at one height, across its restarts. Values are in the form of `keyOf`. */
interface Votes {
  readonly prepares: Map<number, string>
  readonly commits: Map<number, string>
  /** The round of the lock that each round change reported, or -1. */
  readonly reports: Map<number, number>
  /** The incarnation in which the node last cast a new commit vote. */
  lockedIn: number | undefined
}

const keyOf = (value: Value): string => value.slice(0, 8) + value.slice(64)

/**
 * Checks the lemmas of the safety argument against the votes that honest nodes send. A fork needs several coincidences
 * after a lemma is broken, so these rules find a bug in far fewer seeds than the comparison of blocks does.
 */
export class VoteChecker {
  private readonly world: World
  private readonly heights = new Map<number, Map<string, Votes>>()
  private readonly counted = new Set<string>()

  constructor(world: World) {
    this.world = world
  }

  /** Drops the votes of a node whose disk was restored from a backup. It cannot know them, and counts among the f. */
  forget(node: SimNode): void {
    for (const all of this.heights.values()) all.delete(node.name)
  }

  sent(node: SimNode, message: VoteMessage | Seal): void {
    // A node that loses its disk may vote twice, and counts among the f.
    if (this.world.plan.byzantine!.forgetful.includes(node.index)) return
    const { height } = message
    const all = this.heights.get(height) ?? new Map<string, Votes>()
    const own = all.get(node.name) ?? { prepares: new Map(), commits: new Map(), reports: new Map(), lockedIn: undefined }
    this.heights.set(height, all.set(node.name, own))
    if (height > this.world.checker.height) this.countOnce('heights opened before their parent was stored', height)
    if (message.type === 'seal' && own.commits.size === 0) this.countOnce('seals without a commit vote', height)
    if (message.type === 'seal' || message.step === 'complaint' || message.step === 'decision') return
    if (own.lockedIn !== undefined && own.lockedIn < node.incarnations) this.countOnce('restarts with a lock', height)
    const { round } = message
    if (message.step === 'round-change') {
      this.countOnce('round changes', height, round)
      if (message.lockRound !== undefined) this.countOnce('round changes with a lock', height, round)
      own.reports.set(round, message.lockRound ?? -1)
    } else {
      if (message.step === 'proposal' && message.lockRound !== undefined)
        this.countOnce('locked values proposed again', height, round)
      const votes = message.step === 'commit' ? own.commits : own.prepares
      const [earlier, value] = [votes.get(round), keyOf(message.value!)]
      if (earlier === value) return
      if (earlier !== undefined)
        this.violate('one vote per round', height, `${node.name} votes for ${earlier} and ${value} in round ${round}`)
      votes.set(round, value)
      if (message.step === 'commit') own.lockedIn = node.incarnations
      this.checkLocks(height, [...all.values()])
    }
    this.checkReports(node, height, own)
    node.onPromise?.(message.step === 'commit' ? 'vote' : 'entry')
  }

  /** A round change must report a lock at least as recent as each commit vote in an earlier round. */
  private checkReports({ name }: SimNode, height: number, { commits, reports }: Votes): void {
    for (const [round, reported] of reports)
      for (const committed of commits.keys())
        if (reported < committed && committed < round)
          this.violate(
            'locks are reported',
            height,
            `${name} commits in round ${committed}, and hides that lock in round ${round}`,
          )
  }

  /** One value is locked per round, and a value that faulty nodes could have helped to decide is the only one prepared later. */
  private checkLocks(height: number, all: readonly Votes[]): void {
    const locks = new Map<number, { value: string; holders: number }>()
    for (const [round, value] of all.flatMap(({ commits }) => [...commits])) {
      const lock = locks.get(round) ?? { value, holders: 0 }
      if (lock.value !== value)
        this.violate('one lock per round', height, `${lock.value} and ${value} are locked in round ${round}`)
      locks.set(round, { value, holders: lock.holders + 1 })
    }
    const prepares = all.flatMap((votes) => [...votes.prepares])
    if (new Set([...locks.values()].map(({ value }) => value)).size > 1)
      this.countOnce('heights with locks on different values', height)
    if (new Set(prepares.map((vote) => vote.join())).size > new Map(prepares).size)
      this.countOnce('rounds with votes for different values', height)
    // A height that is opened early follows no config block, so it has the latest config.
    const { consenters, quorum } = (this.world.checker.configBefore(height) ?? this.world.checker.config).ordering
    const faults = Math.floor((consenters.length - 1) / 3)
    for (const [round, { value, holders }] of locks) {
      const rival = prepares.find(([later, other]) => later > round && other !== value)
      if (rival === undefined) continue
      if (holders + faults < quorum) this.countOnce('locks overruled', height, round)
      else
        this.violate(
          'decided values are kept',
          height,
          `${value} may be decided in round ${round}, and ${rival[1]} is prepared in round ${rival[0]}`,
        )
    }
  }

  private violate(rule: string, height: number, what: string): void {
    this.world.violate(rule, `at height ${height}, ${what}`)
  }

  private countOnce(counter: string, height: number, round = 0): void {
    const key = `${counter} ${height} ${round}`
    if (!this.counted.has(key)) this.world.count(counter)
    this.counted.add(key)
  }
}
