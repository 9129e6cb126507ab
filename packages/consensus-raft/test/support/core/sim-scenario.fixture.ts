import { allMembers, isJoint, nonJointMembership } from '../../../src/core/membership.ts'
import type { MemberId, Membership, RaftCoreOptions } from '../../../src/core/types.ts'
import { copyOf, type Disk, diskHas, type Machine } from './sim-machine.fixture.ts'
import { type Coverage, type Faults, idOf, World } from './sim-world.fixture.ts'

/** The parameters drawn from a seed. They are printed on failure. */
export interface Draw {
  readonly seed: number
  readonly initialMembers: number
  readonly spares: number
  readonly bootstrap: 'trust' | 'probe'
  readonly options: Partial<RaftCoreOptions>
  readonly faults: Faults
  readonly weights: readonly number[]
}

const T = 600

/** The duration of the fault phase, and the time allowed to converge afterward. */
const FAULT_PHASE_MS = 25_000
const CONVERGENCE_TIMEOUT_MS = 60_000
/** How long faults continue around a stale machine. The rest of its ten election timeouts is for a leader to update it. */
const STALE_FAULTS_MS = 4 * T

export const draw = (seed: number, random: () => number): Draw => {
  const initialMembers = [1, 2, 3, 3, 3, 4, 5, 5][Math.floor(random() * 8)]!
  const maxMessageBytes = [1, 100, 1000, 1_000_000][Math.floor(random() * 4)]!
  return {
    seed,
    initialMembers,
    spares: Math.floor(random() * 3),
    bootstrap: random() < 0.5 ? 'trust' : 'probe',
    options: {
      electionTimeout: T,
      heartbeat: 100,
      maxInflight: [1, 2, 8, 256][Math.floor(random() * 4)]!,
      maxMessageBytes,
      maxInflightBytes: Math.max(maxMessageBytes, [200, 5000, 1e7][Math.floor(random() * 3)]!),
      maxUncommittedBytes: [50, 1000, 1e7][Math.floor(random() * 3)]!,
      preVote: random() < 0.8,
      checkQuorum: random() < 0.8,
    },
    faults: {
      loss: random() < 0.3 ? 0 : random() * 0.3,
      duplicated: random() < 0.5 ? 0 : random() * 0.5,
      maxDelay: [1, 10, 50, 200][Math.floor(random() * 4)]!,
      diskDelay: [0.1, 5, 50, 300][Math.floor(random() * 4)]!,
      garbage: random() < 0.3 ? 0.02 : 0,
    },
    // propose, wait, crash, partition, heal, change members, transfer, compact, lose disk, clock, unreachable, restore
    // backup
    weights: [
      ...[30, 6, random() * 6, random() * 6, 3, random() * 6, random() * 4, random() * 8, random() * 3, random() * 2, 1],
      random() < 0.5 ? 0 : 12,
    ],
  }
}

/** Runs one seed: injects faults, then heals everything and requires all members to converge. Throws on a violation. */
export class Scenario {
  readonly world: World
  private readonly draw: Draw
  private readonly initialMembers: Membership
  private readonly down = new Map<Machine, number>()
  /** Backups, with the membership index at the time of each. */
  private readonly copies = new Map<Machine, { readonly disk: Disk; readonly membershipIndex: number }>()
  /** Restored machines that have neither caught up nor retired their id, with the time of their first start. */
  private readonly stale = new Map<Machine, { readonly id: MemberId; readonly since: number }>()

  constructor(drawn: Draw, coverage: Coverage) {
    this.draw = drawn
    this.world = new World(drawn.seed, drawn.options, drawn.faults, coverage)
    const ids = Array.from({ length: drawn.initialMembers }, (_, i) => idOf(i + 1, 0))
    this.initialMembers = nonJointMembership({ voters: ids, learners: [] })!
    for (let i = 0; i < drawn.initialMembers; i++) this.world.addMachine(this.initialMembers, 0, drawn.bootstrap)
    for (let i = 0; i < drawn.spares; i++) this.world.addMachine(undefined, 0, 'trust')
  }

  run(): void {
    const { world } = this
    for (const machine of world.machines)
      world.at(world.random() * 300, () => {
        if (machine.core === undefined && !this.down.has(machine)) world.start(machine)
      })
    world.runUntil(400)
    while (world.now < FAULT_PHASE_MS) {
      this.act()
      if (world.chance(0.2)) world.check.logsMatch(world.machines)
      world.runUntil(world.now + world.random() * 150)
      this.awaitStale(STALE_FAULTS_MS)
    }
    this.awaitStale(0)
    this.converge()
  }

  private act(): void {
    const { weights } = this.draw
    let at = this.world.random() * weights.reduce((sum, weight) => sum + weight, 0)
    let action = 0
    while (action < weights.length - 1 && at >= weights[action]!) at -= weights[action++]!
    const { world } = this
    const machine = world.pick(world.machines)!
    if (world.chance(0.1)) world.replaceLost()
    const actions: readonly (() => void)[] = [
      // Usually the leader, sometimes an arbitrary machine.
      () => world.propose(world.chance(0.8) ? world.leader() : machine),
      () => {},
      () => this.crash(machine),
      () => this.partition(),
      () => world.heal(),
      () => this.changeMembers(),
      () => this.transfer(),
      () => world.compact(machine),
      () => this.loseDisk(machine),
      // A stale machine measures its ten election timeouts on its own clock.
      () => world.jump(machine, (world.random() - 0.5) * world.pick(this.stale.has(machine) ? [100] : [100, 5000, 1e7])!),
      () => world.with(machine, () => machine.core!.unreachable(world.pick(world.machines)!.disk.id)),
      () => this.restoreBackup(machine),
    ]
    actions[action]!()
  }

  private crash(machine: Machine): void {
    const { world } = this
    if (machine.core === undefined) return
    if (this.stale.has(machine)) {
      if (!this.canBeAnswered(machine)) return
      world.crash(machine)
      this.startStale(machine)
      return
    }
    world.crash(machine)
    const until = world.now + world.random() * world.pick([10, 500, 4000])!
    this.down.set(machine, until)
    world.at(until, () => {
      if (this.down.get(machine) !== until) return
      this.down.delete(machine)
      if (machine.core === undefined) world.start(machine)
    })
  }

  private partition(): void {
    const { world } = this
    world.coverage.partitions++
    const oneWay = world.chance(0.3)
    const side = new Set(world.machines.filter(() => world.chance(0.4)).map(({ number }) => number))
    for (const a of world.machines)
      for (const b of world.machines)
        if (side.has(a.number) && !side.has(b.number)) {
          world.cut(a.number, b.number)
          if (!oneWay) world.cut(b.number, a.number)
        }
  }

  private changeMembers(): void {
    const { world } = this
    const leader = world.leader()
    if (leader === undefined) return
    const { membership } = leader.core!.status
    const members = allMembers(membership)
    const { lost } = world
    // An operator would not shrink a cluster while a member is down, since that could lose the quorum.
    if (lost.size > 0 || this.stale.size > 0 || world.isBootstrapping) return
    const returning = new Set(lost.values())
    const outside = world.machines.map(({ disk }) => disk.id).filter((id) => !members.includes(id) && !returning.has(id))
    // Ids that lost their disk are only replaced, never promoted, demoted or removed.
    const alive = (id: MemberId): boolean => !lost.has(id)
    const voters = [...membership.voters]
    const learners = [...membership.learners]
    const spare = world.pick(outside)
    const voter = world.pick(voters.filter(alive))
    const learner = world.pick(learners.filter(alive))
    switch (world.int(6)) {
      case 0:
        if (spare !== undefined) learners.push(spare)
        break
      case 1:
        if (spare !== undefined) voters.push(spare)
        break
      case 2:
        if (voter !== undefined && voters.length > 1) voters.splice(voters.indexOf(voter), 1)
        break
      case 3:
        if (voter !== undefined && spare !== undefined) voters[voters.indexOf(voter)] = spare
        break
      case 4:
        if (learner !== undefined) {
          learners.splice(learners.indexOf(learner), 1)
          if (world.chance(0.8)) voters.push(learner)
        }
        break
      default:
        if (voter !== undefined && voters.length > 1) {
          voters.splice(voters.indexOf(voter), 1)
          learners.push(voter)
        }
    }
    world.change({ voters, learners })
  }

  private transfer(): void {
    const { world } = this
    const leader = world.leader()
    if (leader === undefined) return
    const target = world.chance(0.3) ? 0 : (world.pick(leader.core!.status.membership.voters) ?? 0)
    world.with(leader, (now) => {
      if (leader.core!.transfer(target, now).accepted) world.coverage.transfers++
    })
  }

  private loseDisk(machine: Machine): void {
    const { world } = this
    if (machine.core === undefined || this.down.has(machine)) return
    const isInitialMember = this.draw.bootstrap === 'probe' && this.initialMembers.voters.includes(machine.disk.id)
    const pristine =
      isInitialMember &&
      this.initialMembers.voters.length >= 3 &&
      world.check.committed === 0 &&
      world.check.lostDisks.length === 0 &&
      machine.core.status.lastIndex === 0
    if (pristine) world.restartWiped(machine, this.initialMembers)
    else if (!world.mayLose(machine) || !this.mayForget(machine, world.leader()!)) return
    else if (isInitialMember && world.chance(0.5)) world.restartWiped(machine, this.initialMembers)
    else world.loseDisk(machine)
  }

  /**
   * Restores a backup within the conditions in the README. Until the machine has caught up or retired its id, the
   * membership stays the same, all others answer each of its probes, and a majority of the voters stays intact.
   * Other faults continue for {@link STALE_FAULTS_MS}.
   */
  private restoreBackup(machine: Machine): void {
    const { world } = this
    const leader = world.leader()
    const copy = this.copies.get(machine)
    if (leader === undefined || machine.core === undefined) return
    const { membership, membershipIndex, commit } = leader.core!.status
    if (copy?.disk.id !== machine.disk.id || copy.membershipIndex !== membershipIndex) {
      this.copies.set(machine, { disk: copyOf(machine.disk), membershipIndex: machine.core.status.membershipIndex })
      return
    }
    const { voters } = membership
    const isQuiet = this.down.size === 0 && world.lost.size === 0 && !world.isBootstrapping && !isJoint(membership)
    if (!isQuiet || membershipIndex > commit || voters.length < 3 || !voters.includes(machine.disk.id)) return
    if (world.machines.some(({ core }) => core === undefined || core.status.membershipIndex > membershipIndex)) return
    // Nobody could report a candidacy that only this machine knows. Forgetting it is harmless, but counts as a second vote.
    if (machine.core.status.term > leader.core!.status.term) return
    if (!this.canBeAnswered(machine) || !this.mayForget(machine, leader)) return
    world.restoreBackup(machine, copy.disk)
    this.copies.delete(machine)
    this.startStale(machine)
  }

  /** Whether a majority of the voters stays intact if this machine loses its state as well. */
  private mayForget(machine: Machine, leader: Machine): boolean {
    return new Set([...this.stale.keys(), machine]).size * 2 < leader.core!.status.membership.voters.length
  }

  /** Whether every voter that a running machine knows still has its id. */
  private canBeAnswered(machine: Machine): boolean {
    return machine.core!.status.membership.voters.every((id) => this.world.machines.some(({ disk }) => disk.id === id))
  }

  /** Starts a machine whose disk is stale, so that all others answer its probe. */
  private startStale(machine: Machine): void {
    const { world } = this
    this.withoutFaults(machine, () => {
      world.runUntil(world.now + world.random() * world.pick([10, this.stale.size === 0 ? 2000 : T])!)
      this.stale.set(machine, { id: machine.disk.id, since: this.stale.get(machine)?.since ?? world.now })
      world.start(machine)
      while (machine.core?.status.silent === 'returning') world.runUntil(world.now + 5)
    })
    // A partition tempts the stale machine to vote.
    if (world.chance(0.7)) this.partition()
  }

  /** Runs an action while the network is reliable and all machines are running, except `stopped`. */
  private withoutFaults(stopped: Machine | undefined, action: () => void): void {
    const { world } = this
    const { loss, maxDelay } = world.faults
    world.heal()
    Object.assign(world.faults, { loss: 0, maxDelay: Math.min(maxDelay, 5) })
    for (const machine of world.machines) if (machine !== stopped && machine.core === undefined) world.start(machine)
    this.down.clear()
    action()
    Object.assign(world.faults, { loss, maxDelay })
  }

  /** Suspends the faults once a machine has been stale for `patience` milliseconds, until no machine is stale. */
  private awaitStale(patience: number): void {
    const { world, stale } = this
    const update = (): number => {
      for (const [machine, { id }] of stale) if (machine.disk.id !== id || this.hasCaughtUp(machine)) stale.delete(machine)
      return stale.size
    }
    update()
    if (![...stale.values()].some(({ since }) => world.now >= since + patience)) return
    this.withoutFaults(undefined, () => {
      const end = world.now + CONVERGENCE_TIMEOUT_MS
      while (update() > 0) {
        if (world.now > end) world.check.fail('liveness', 'a restored machine neither caught up nor retired')
        world.runUntil(world.now + 20)
      }
    })
  }

  /** Whether a machine's disk holds the whole log of the leader. */
  private hasCaughtUp(machine: Machine): boolean {
    const status = this.world.leader()?.core?.status
    return status !== undefined && diskHas(machine.disk, Math.max(status.lastIndex, this.world.check.committed), status.term)
  }

  /** Checks liveness: without faults, all members converge and a proposal is committed. */
  private converge(): void {
    const { world } = this
    world.heal()
    world.faults.loss = 0
    world.faults.duplicated = 0
    world.faults.garbage = 0
    world.faults.maxDelay = 5
    world.faults.diskDelay = 2
    for (const machine of world.machines) if (machine.core === undefined && !this.down.has(machine)) world.start(machine)
    const end = world.now + CONVERGENCE_TIMEOUT_MS
    let proposed = false
    while (world.now < end) {
      world.runUntil(world.now + 100)
      world.replaceLost()
      const leader = world.leader()
      if (leader === undefined) continue
      const { membership, membershipIndex, commit, lastIndex } = leader.core!.status
      const members = allMembers(membership)
      if (isJoint(membership) || membershipIndex > commit) continue
      if (world.lost.size > 0) continue
      if (!proposed) {
        world.propose(leader)
        proposed = leader.core!.status.lastIndex > lastIndex
        continue
      }
      const others = world.machines.filter(({ disk }) => members.includes(disk.id))
      if (others.length < members.length || commit < lastIndex) continue
      if (others.every(({ core }) => core?.status.applied === commit)) {
        this.verify()
        return
      }
    }
    if (world.check.committed === 0 && world.check.lostDisks.length > 0) {
      // An initial member lost its disk before all others had seen it. Nothing was committed; bootstrap must be
      // repeated.
      world.coverage.failedBootstraps++
      return
    }
    const state = world.machines.map(({ core, disk }) => ({ id: disk.id, blocks: disk.blocks.length, ...core?.status }))
    world.check.fail(
      'liveness',
      `not converged at ${world.now}, ${world.check.chain.length} blocks, lost ${[...world.lost.keys()]}: ${JSON.stringify(state)}`,
    )
  }

  private verify(): void {
    const { world } = this
    const { check } = world
    check.logsMatch(world.machines)
    const blocks = check.chosen.filter((entry) => entry !== undefined && entry.payload.length > 0)
    if (blocks.length !== check.chain.length)
      check.fail('one chain', `${blocks.length} entries with a payload were chosen, the chain has ${check.chain.length}`)
    for (let index = 1; index <= check.committed; index++)
      if (check.chosen[index] === undefined) check.fail('one chain', `no machine applied index ${index}`)
  }
}
