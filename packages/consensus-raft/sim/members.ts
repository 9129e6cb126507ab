import { type Config, ConsensusType, EtcdRaftConfigMetadata, SerializedIdentity } from '@heddle/api/model'
import { readEtcdraftMetadata } from '@heddle/consensus-kit'
import { setConsensusMetadata } from '@heddle/sdk/testing'
import type { Rng, SimNode, World } from '@heddle/testkit/simulator'

interface Status {
  readonly role: string
  readonly term: number
  readonly node: number
  readonly leaderNode: string | null
  readonly changing: boolean
  readonly silent: 'no' | 'survey' | 'disowned' | 'lost-log' | 'recovering'
  /** Absent until the node has started as a consenter or a follower. */
  readonly members?: readonly { readonly id: number; readonly host: string; readonly votes: boolean }[]
}

/** Returns a node's consensus status, or undefined if it is down. */
function statusOf(node: SimNode): Status | undefined {
  return node.host === undefined ? undefined : (node.host.status().consensus as unknown as Status)
}

/** Changes the consenters under load, and recovers nodes that lost their disk by removing and adding them again. */
export class Members {
  private readonly world: World
  private readonly draw: Rng
  /** While a change is in progress, no other change starts and no disk may be lost. */
  private busy = false
  private absent: SimNode | undefined

  constructor(world: World) {
    this.world = world
    this.draw = world.rng.fork('members')
  }

  /** Whether every node is a voter and knows a leader. Also readmits nodes that have stopped participating. */
  settled(): boolean {
    this.readmit()
    return this.toleratesFailure() && this.world.nodes.every((node) => (statusOf(node)?.leaderNode ?? null) !== null)
  }

  /** Whether all running nodes see a committed membership in which every node votes, so that one failure leaves a majority. */
  toleratesFailure(): boolean {
    const { nodes } = this.world
    return (
      !this.busy &&
      this.isComplete() &&
      nodes.every((node) => {
        const status = statusOf(node)
        return status === undefined || (!status.changing && allVote(status, nodes.length))
      })
    )
  }

  /** Returns whether the change has started. */
  act(action: string, number: number): boolean {
    const { nodes } = this.world
    this.readmit()
    if (this.busy || nodes.length < 3 || nodes.some((node) => node.impaired || node.state === 'broken') || !this.isComplete())
      return false
    const node = nodes[number % nodes.length]!
    if (action === 'membership') this.leaveAndReturn(node)
    else this.rotate(node)
    return true
  }

  /** Follows the documented recovery for a node whose disk was lost. */
  restore(node: SimNode): void {
    this.busy = true
    // An operator may start the node first, unaware that it has lost its log.
    if (this.draw.chance(0.5)) node.start()
    this.underNewId(node, () => node.start())
  }

  /**
   * Readmits an initial member that was disowned because the others went ahead before its bootstrap probe finished. As
   * documented, it needs no restart.
   */
  private readmit(): void {
    const node = this.silent()
    if (this.busy || node === undefined) return
    this.busy = true
    this.world.trace.record('administrator', `lets ${node.name} in anew`)
    this.underNewId(node, () => {})
  }

  /** Removes a node from the channel and adds it again. */
  private underNewId(node: SimNode, then: () => void): void {
    this.untilDone(
      () => this.without(node),
      () =>
        this.untilDone(
          () => this.with(node),
          () => {
            this.busy = false
            this.world.count('membership changes', 2)
            then()
          },
        ),
    )
  }

  private silent(): SimNode | undefined {
    return this.world.nodes.find((node) => ['disowned', 'lost-log'].includes(statusOf(node)?.silent ?? 'no'))
  }

  private leaveAndReturn(node: SimNode): void {
    this.busy = true
    this.absent = node
    this.world.trace.record('administrator', `removes ${node.name}`)
    this.untilDone(
      () => this.without(node),
      () => {
        this.world.count('membership changes')
        const delay = this.world.healed ? 0 : this.draw.magnitude(100, 30_000)
        this.world.scheduler.after(delay, undefined, () => {
          this.world.trace.record('administrator', `adds ${node.name}`)
          this.untilDone(
            () => this.with(node),
            () => {
              this.world.count('membership changes')
              this.absent = undefined
              this.busy = false
            },
          )
        })
      },
      // Abort if another node has stopped participating, because the removal would leave no spare voter.
      () => {
        const isOff = this.silent() !== undefined
        if (isOff) {
          this.absent = undefined
          this.busy = false
        }
        return isOff
      },
    )
  }

  /** Rotates a certificate: updates the configuration, then restarts the node with the new identity. */
  private rotate(node: SimNode): void {
    this.busy = true
    this.world.trace.record('administrator', `gives ${node.name} a new certificate`)
    const [old, next] = [certificate(node.identity), certificate(node.nextIdentity)]
    this.untilDone(
      () => (config) =>
        edited(config, (consenters) =>
          consenters.map((each) =>
            Buffer.compare(each.clientTlsCert, old) === 0 ? { ...each, clientTlsCert: next, serverTlsCert: next } : each,
          ),
        ),
      () => {
        this.world.count('certificates rotated')
        node.renew()
        this.busy = false
        if (node.incarnation !== undefined) {
          node.end(false)
          node.start()
        }
      },
    )
  }

  private without(node: SimNode): (config: Config) => Config | undefined {
    const own = certificate(node.identity)
    return (config) =>
      edited(config, (consenters) => consenters.filter(({ clientTlsCert }) => Buffer.compare(clientTlsCert, own) !== 0))
  }

  private with(node: SimNode): (config: Config) => Config | undefined {
    const own = certificate(node.identity)
    const consenter = { host: node.name, port: 7050, clientTlsCert: own, serverTlsCert: own }
    return (config) =>
      edited(config, (consenters) =>
        consenters.some(({ clientTlsCert }) => Buffer.compare(clientTlsCert, own) === 0)
          ? consenters
          : [...consenters, consenter],
      )
  }

  /** Retries a config update until it has taken effect or `isAborted` returns true. */
  private untilDone(
    edit: () => (config: Config) => Config | undefined,
    then: () => void,
    isAborted: () => boolean = () => false,
  ): void {
    const { administrator, scheduler } = this.world
    let unchanged = false
    const change = edit()
    administrator.change(
      (config) => {
        const next = change(config)
        // A lagging node's configuration may be outdated.
        unchanged = next === undefined && config.sequence === this.world.checker.sequence
        return next
      },
      (ordered) => {
        if (ordered || unchanged) then()
        else if (!isAborted())
          scheduler.after(this.draw.between(500, 3_000), undefined, () => this.untilDone(edit, then, isAborted))
      },
    )
  }

  private isComplete(): boolean {
    const { nodes } = this.world
    if (this.absent !== undefined || nodes.some((node) => node.isRestored)) return false
    return nodes.some((node) => {
      const status = statusOf(node)
      return status?.role === 'leader' && allVote(status, nodes.length)
    })
  }
}

function allVote({ members }: Status, size: number): boolean {
  return members?.length === size && members.every(({ votes }) => votes)
}

type Consenters = ReturnType<typeof readEtcdraftMetadata>['consenters']

/** Returns the edited configuration, or undefined if nothing changes. */
function edited(config: Config, edit: (consenters: Consenters) => Consenters): Config | undefined {
  const metadata = readEtcdraftMetadata(metadataIn(config))
  const consenters = edit(metadata.consenters)
  const before = EtcdRaftConfigMetadata.encode(metadata)
  const after = EtcdRaftConfigMetadata.encode({ ...metadata, consenters })
  return Buffer.compare(before, after) === 0 ? undefined : setConsensusMetadata(config, after)
}

function metadataIn(config: Config): Uint8Array {
  const value = config.channelGroup?.groups.get('Orderer')?.values.get('ConsensusType')?.value
  if (value === undefined) throw new TypeError('the configuration has no consensus type')
  return ConsensusType.decode(value).metadata
}

function certificate(identity: Uint8Array): Uint8Array {
  return SerializedIdentity.decode(identity).idBytes
}
