// Small worlds in which a channel has moved to another plugin. Unlike those of recovery-worlds.fixture.ts, they are searched for every order
// of events, with any number of losses, because the rule is applied once for each plugin and an orderer's answers depend on its own past.

import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import type * as rules from '../../../src/features/recovery/recovery-rule.ts'
import type { Doubt, Evidence, OtherNode, Shown } from '../../../src/features/recovery/recovery-rule.ts'

export type Rules = Pick<typeof rules, 'verdictOn' | 'isProvisional' | 'isLossRenewed' | 'isIntact'>

const MODELS = ['sole', 'crash', 'log', 'byzantine'] as const
type Model = (typeof MODELS)[number]
type Epoch = 0 | 1

/** The true chain: the genesis block, two blocks of the first plugin, the handover, and two blocks of the second. A peer has all of them. */
const [HANDOVER, TIP] = [3, 6]
const HANDOVER_TIME = 100
/** The height from which each plugin decides, and the one that it has reached. */
const [FIRST, END] = [
  [1, HANDOVER + 1],
  [HANDOVER + 1, TIP],
] as const
/** The three correct consenters of a BFT plugin have a fourth, which lies. */
const BFT = { kind: 'byzantine', consenters: 4, ...bftQuorum(4) } as const

export interface MigrationWorld {
  readonly models: readonly [Model, Model]
  /** For each orderer, the plugins of which it is a consenter. Under another, it follows the chain. */
  readonly roles: readonly ('old' | 'new' | 'both')[]
  readonly loss: 'empty' | 'restored'
  /** Every loss comes after the handover, in the worst case at its very time. Its author may have `guessed` a time just after the restart. */
  readonly date: 'true' | 'guessed'
}

interface Orderer {
  readonly role: MigrationWorld['roles'][number]
  readonly height: number
  /** Whether it has the record of a loss. */
  readonly isLost: boolean
  readonly doubt: Doubt | undefined
  /** Whether it has state of the plugin at its height, by which it would tell a consenter without any that the channel is not new. */
  readonly hasState: boolean
  /** Whether it has never lost anything. */
  readonly isOriginal: boolean
  /** Whether it has started without the second plugin, which it may load at any time. */
  readonly lacksPlugin: boolean
}

/** Yields each pair of plugins with each way in which up to three correct orderers can share them. */
export function* migrationWorlds(date: MigrationWorld['date']): Generator<MigrationWorld> {
  const fits = (model: Model, count: number): boolean =>
    ({ sole: count === 1, crash: count > 1, log: count === 1 || count === 2, byzantine: count === 3 })[model]
  for (let count = 1; count <= 3; count++)
    for (let both = 0; both <= count; both++)
      for (let old = 0; both + old <= count; old++)
        for (const first of MODELS.filter((model) => fits(model, both + old)))
          for (const second of MODELS.filter((model) => (model !== first || model === 'crash') && fits(model, count - old)))
            for (const loss of ['empty', 'restored'] as const) {
              const roles = Array.from({ length: count }, (_, i) => (i < both ? 'both' : i < both + old ? 'old' : 'new'))
              yield { models: [first, second], roles, loss, date }
            }
}

/**
 * Visits every state of a world, and returns their number.
 *
 * @throws Error with the states that lead there, if a block can be decided again, or an orderer waits although all nodes agree
 */
export function explore(world: MigrationWorld, rules: Rules): number {
  return new Exploration(world, rules).run()
}

const epochOf = (height: number): Epoch => (height > HANDOVER ? 1 : 0)
const isConsenter = ({ role }: Orderer, epoch: Epoch): boolean => role === 'both' || role === (epoch === 0 ? 'old' : 'new')

class Exploration {
  /** Equal orderers are the same object, so that a state is a short list of numbers. */
  private readonly orderers = new Map<string, Orderer>()
  private readonly ids = new Map<Orderer, number>()
  private readonly ownSteps = new Map<Orderer, readonly Orderer[]>()

  constructor(
    private readonly world: MigrationWorld,
    private readonly rules: Rules,
  ) {}

  run(): number {
    type Visit = { readonly state: readonly Orderer[]; readonly from: Visit | undefined }
    const visits = new Map<number, Visit>()
    const visit = (state: readonly Orderer[], from?: Visit): void => {
      // Orderers are interchangeable.
      const ids = state.map((each) => this.ids.get(each)!).sort((a, b) => a - b)
      const key = ids.reduce((sum, id) => sum * 1024 + id)
      if (!visits.has(key)) visits.set(key, { state, from })
    }
    for (const state of this.beginnings()) visit(state)
    for (const current of visits.values()) {
      const { state } = current
      try {
        if (this.canFork(state, 0) || this.canFork(state, 1)) throw new Error('a block can be decided again')
        for (const [i, self] of state.entries())
          for (const next of this.stepsOf(self, state.toSpliced(i, 1))) visit(state.with(i, next), current)
      } catch (cause) {
        const path: string[] = []
        for (let at: Visit | undefined = current; at !== undefined; at = at.from) path.unshift(JSON.stringify(at.state))
        throw new Error([`${(cause as Error).message}: ${JSON.stringify(this.world)}`, ...path].join('\n'), { cause })
      }
    }
    return visits.size
  }

  /** Before the first loss, any orderer may be behind that the plugin did not need for its last block. */
  private beginnings(): (readonly Orderer[])[] {
    let states: Orderer[][] = [[]]
    for (const role of this.world.roles) {
      const original = { role, isLost: false, doubt: undefined, isOriginal: true, lacksPlugin: false }
      const choices = Array.from({ length: TIP }, (_, i) => i + 1).map((height) =>
        // A consenter may have stopped before its plugin had any state.
        this.interned({ ...original, height, hasState: height > FIRST[epochOf(height)] }),
      )
      states = states.flatMap((state) => choices.map((each) => [...state, each]))
    }
    return states.filter((state) =>
      ([0, 1] as const).every((epoch) => {
        const consenters = state.filter((each) => isConsenter(each, epoch))
        const behind = consenters.filter((each) => each.height < END[epoch] && !this.hasSealed(each, epoch)).length
        const spare = { sole: 0, crash: (consenters.length - 1) >> 1, log: consenters.length - 1, byzantine: 1 }
        return behind <= spare[this.world.models[epoch]]
      }),
    )
  }

  /** Whether the consenters that run a plugin could decide another block in place of a true one. This is all that the worlds know of plugins. */
  private canFork(state: readonly Orderer[], epoch: Epoch): boolean {
    const lacking = state.filter((each) => epochOf(each.height) === epoch && each.height < END[epoch] && this.isOrdering(each))
    switch (this.world.models[epoch]) {
      case 'sole':
        return lacking.length > 0
      // The log may have been lost too, which the plugin notices only if its chain has a block from that log.
      case 'log':
        return lacking.some(({ height, isOriginal }) => height === FIRST[epoch] && !isOriginal)
      // If none of the consenters has state, they begin again from their chains.
      case 'crash':
        return state.every((each) => !isConsenter(each, epoch) || (lacking.includes(each) && !each.hasState))
      case 'byzantine':
        return lacking.filter((each) => !this.hasSealed(each, epoch)).length + BFT.faults >= BFT.quorum
    }
  }

  /** A BFT consenter may have signed the last block without having stored it. It then signs no other, or counts as faulty if it has forgotten that. */
  private hasSealed({ height }: Orderer, epoch: Epoch): boolean {
    return this.world.models[epoch] === 'byzantine' && height === END[epoch] - 1
  }

  private stepsOf(self: Orderer, others: readonly Orderer[]): readonly Orderer[] {
    if (!this.ownSteps.has(self)) this.ownSteps.set(self, this.stepsAlone(self))
    const steps = this.ownSteps.get(self)!
    if (this.causeOf(self) !== undefined) return [...steps, ...this.judged(self, others)]
    if (!this.isOrdering(self) || self.height === TIP) return steps
    const epoch = epochOf(self.height)
    const hasState = (each: Orderer): boolean => each.hasState && epochOf(each.height) === epoch && this.isOrdering(each)
    // Under crash faults, a plugin without state gets blocks only together with state, from a consenter that has some.
    const canGrow = this.world.models[epoch] !== 'crash' || [self, ...others].some(hasState)
    return canGrow ? [...steps, this.grown({ ...self, hasState: true }, self.height + 1)] : steps
  }

  /** An orderer may lose its folder, load a plugin, or fetch blocks. While it orders, the host fetches only a handover that it has missed. */
  private stepsAlone(self: Orderer): Orderer[] {
    const lost = { ...self, height: 1, isLost: true, doubt: undefined, hasState: false, isOriginal: false }
    const steps = [this.interned({ ...lost, lacksPlugin: false })]
    if (isConsenter(self, 1)) steps.push(this.interned({ ...lost, lacksPlugin: true }))
    if (self.lacksPlugin) steps.push(this.interned({ ...self, lacksPlugin: false }))
    if (self.height < TIP && !this.isOrdering(self)) steps.push(this.grown(self, self.height + 1))
    if (self.height <= HANDOVER) steps.push(this.grown(self, HANDOVER + 1))
    return steps
  }

  private grown(self: Orderer, height: number): Orderer {
    return this.interned({ ...self, height, hasState: self.hasState && epochOf(height) === epochOf(self.height) })
  }

  /** Applies the rule to the answers that are most likely to mislead: every node with a further block is silent. */
  private judged(self: Orderer, others: readonly Orderer[]): Orderer[] {
    const { height } = self
    const epoch = epochOf(height)
    const model = this.world.models[epoch]
    const node = (role: OtherNode['role'], shown: Shown): OtherNode => ({
      name: role,
      role,
      shown,
      isOwn: false,
      isGivenUp: false,
    })
    const answer = (last: number, isIntact: boolean): Shown =>
      last < height ? { kind: 'agrees', last, isIntact } : { kind: 'silent' }
    const nodes = others.map((other) => {
      const isIntact = this.rules.isIntact(
        { cause: this.causeOf(other), height: other.height },
        other.doubt,
        this.isFollower(other),
      )
      return node(isConsenter(other, epoch) ? 'consenter' : 'orderer', answer(other.height - 1, isIntact))
    })
    if (model === 'byzantine') nodes.push(node('consenter', answer(height - 1, true)))
    const wasFollower = this.isFollower(self)
    const handover = FIRST[epoch] - 1
    const verdict = this.rules.verdictOn({
      cause: this.causeOf(self),
      height,
      ordering: wasFollower ? { kind: 'follower' } : model === 'byzantine' ? BFT : { kind: model },
      handover,
      needsQuorum: model === 'byzantine',
      hasStarted: false,
      nodes: [...nodes, node('peer', answer(TIP - 1, true))],
      peers: 'heddle',
      hasClaim: false,
      statedHeight: undefined,
      isCalledNew: false,
      isFirstDay: false,
      imported: undefined,
    })
    if (verdict.kind !== 'order' && height === TIP) throw new Error('an orderer waits although all nodes agree')
    if (verdict.kind !== 'order') return []
    const lostBefore = this.world.date === 'true' ? HANDOVER_TIME : HANDOVER_TIME - 1
    const doubt = { handover, height, wasFollower, lostBefore, isRestored: this.world.loss === 'restored' }
    return [this.interned({ ...self, isLost: false, doubt: this.rules.isProvisional(verdict.ground) ? doubt : undefined })]
  }

  private causeOf(self: Orderer): Evidence['cause'] {
    const handover = self.height > HANDOVER ? { number: HANDOVER, time: HANDOVER_TIME } : { number: 0, time: 0 }
    return self.isLost || this.rules.isLossRenewed(self.doubt, handover, this.isFollower(self), HANDOVER_TIME)
      ? this.world.loss
      : undefined
  }

  private isFollower(self: Orderer): boolean {
    return !isConsenter(self, epochOf(self.height)) || (self.lacksPlugin && self.height > HANDOVER)
  }

  private isOrdering(self: Orderer): boolean {
    return !this.isFollower(self) && this.causeOf(self) === undefined
  }

  private interned(orderer: Orderer): Orderer {
    const { role, height, isLost, doubt, hasState, isOriginal, lacksPlugin } = orderer
    const key = JSON.stringify([role, height, isLost, doubt, hasState, isOriginal, lacksPlugin])
    if (!this.orderers.has(key)) this.ids.set(this.orderers.set(key, orderer).get(key)!, this.ids.size)
    return this.orderers.get(key)!
  }
}
