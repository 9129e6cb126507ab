import { setTimeout as pause } from 'node:timers/promises'
import { CHANNELS, ORGANIZATIONS, type TestNetwork } from './test-network.ts'
import type { Workload } from './workload.ts'

/** Performs operator actions and injects faults while the clients run. */
export class Operators {
  /** The count of each action. */
  readonly done: Record<string, number> = {}
  /** Whether a node is down or has recently been. */
  hasOutage = false
  private readonly world: TestNetwork
  private readonly workload: Workload
  private readonly hasFaults: boolean
  private readonly isHard: boolean
  /** The nodes that are being stopped or started. */
  private readonly busy = new Set<string>()

  /** @param isHard Whether nodes fail two at a time, concurrently with operator actions. Otherwise actions are serial. */
  constructor(world: TestNetwork, workload: Workload, hasFaults: boolean, isHard: boolean) {
    this.world = world
    this.workload = workload
    this.hasFaults = hasFaults
    this.isHard = isHard
  }

  async work(isOver: () => boolean, refused: (error: unknown) => void): Promise<void> {
    const repeat = async (act: () => Promise<void>): Promise<void> => {
      while (!isOver()) {
        await pause(this.workload.below(90))
        if (!isOver()) await act().catch(refused)
      }
    }
    const crashes = (this.world.plan.servers?.crashes ?? []).map((crash) => this.crashServer(crash).catch(refused))
    if (!this.isHard) {
      await Promise.all([
        repeat(() => (this.hasFaults && this.workload.chance(0.5) ? this.fail() : this.administer())),
        ...crashes,
      ])
      return
    }
    const failures = this.hasFaults ? [repeat(() => this.fail()), repeat(() => this.fail())] : []
    await Promise.all([repeat(() => this.administer()), ...failures, ...crashes])
  }

  note(what: string): void {
    this.done[what] = (this.done[what] ?? 0) + 1
  }

  private async administer(): Promise<void> {
    const workload = this.workload
    const world = this.world
    const kind = workload.random.float()
    if (kind < 0.3) {
      this.note('config update')
      const channel = world.network.channel(workload.pick(CHANNELS))
      await channel.setBatchSize({
        maxMessageCount: (channel.config.ordering.batchSize.maxMessageCount % 40) + 1 + workload.below(9),
      })
    } else if (kind < 0.38 && world.version < 3) {
      this.note('upgrade')
      await world.upgrade()
    } else if (kind < 0.5) {
      this.note('clock jump')
      world.clock.offset = (workload.random.float() - 0.5) * 200_000
    } else if (kind < 0.54) {
      const organization = workload.pick(ORGANIZATIONS)
      const name = `peer1.${organization.toLowerCase()}`
      if (world.network.peers.some((peer) => peer.name === name)) return
      this.note('peer added')
      await world.addPeer(organization, name)
    }
  }

  private async crashServer(crash: () => Promise<void> | void): Promise<void> {
    await pause(this.workload.below(1000))
    this.hasOutage = true
    this.note('server crashed')
    await crash()
  }

  private async fail(): Promise<void> {
    const workload = this.workload
    const world = this.world
    const isPeer = workload.chance(0.75)
    const { name } = workload.pick<{ readonly name: string }>(isPeer ? world.network.peers : world.network.orderers)
    if (workload.chance(0.3) || this.busy.has(name)) return
    this.hasOutage = true
    this.busy.add(name)
    const wait = (): Promise<void> => pause(workload.below(50))
    try {
      if (isPeer && workload.chance(0.5)) {
        this.note('peer stopped')
        const peer = world.network.peer(name)
        await peer.stop()
        await wait()
        if (world.plan.folder !== undefined && workload.chance(0.4)) {
          this.note('state removed')
          world.replaceStates(name, undefined)
        }
        await peer.start()
      } else {
        this.note(isPeer ? 'peer crashed' : 'orderer crashed')
        await world.crash(name, workload.below(60), wait)
      }
    } finally {
      this.busy.delete(name)
    }
  }
}
