import type { LeaderPipeline } from '@heddle/consensus-kit'
import { type ConsenterSet, EXCLUDED } from '../membership/consenters.ts'
import type { Relay, Relayed, WireMessage } from '../messages/message.ts'
import type { StateReport } from '../messages/recovery-message.ts'
import type { LogRecovery } from '../recovery/log-recovery.ts'
import type { ClusterLink, ClusterSender } from './cluster-link.ts'
import type { RunningConsenter } from './running-consenter.ts'
import { fingerprintOf } from './snapshot-data.ts'

/** The state of a node that waits to hear whether the channel has continued without it. */
export interface ExclusionCheck {
  /** Whether no block records the recovery that gave the node its id. */
  readonly isProvisional: boolean
  /** Whether that recovery has taken effect, and no later block is known to have made it void. */
  readonly mayExclude: boolean
}

export interface MessageDispatcherDeps {
  readonly pipeline: LeaderPipeline
  readonly link: ClusterLink
  readonly consenters: () => ConsenterSet
  readonly running: () => RunningConsenter | undefined
  readonly recovery: () => LogRecovery | undefined
  readonly exclusionCheck: () => ExclusionCheck | undefined
  /** Whether this node's id can no longer be used, so that it only follows the chain. */
  readonly isRetired: () => boolean
  /** A survivor reports that a recovery has retired all ids below `nextId` that it did not keep. */
  readonly onExcluded: (survivor: string, nextId: number) => void
}

/** Passes each message to the component that handles it, if its sender may send it. */
export class MessageDispatcher {
  private readonly deps: MessageDispatcherDeps

  constructor(deps: MessageDispatcherDeps) {
    this.deps = deps
  }

  /** Returns the reason if the message was dropped. */
  handle({ name, consenter }: ClusterSender, message: Exclude<WireMessage, Relay | Relayed>): string | undefined {
    const { pipeline, link, running, recovery, onExcluded } = this.deps
    const isExcluded = consenter?.id === EXCLUDED
    if (isExcluded && (message.kind === 'raft' || message.kind === 'height-request')) this.announceExclusion(name)
    if (isExcluded && !this.isHeardFromExcluded(message)) return 'excluded-sender'
    if (message.kind === 'height-request' || message.kind === 'height') {
      pipeline.receive(name, message)
      return undefined
    }
    if (consenter === undefined) {
      // The sender may be a consenter in a configuration that this node does not have yet.
      if (message.kind === 'raft') pipeline.follower.hint(name)
      return 'wrong-sender'
    }
    switch (message.kind) {
      case 'raft': {
        if (message.message.from !== consenter.id) return 'wrong-sender'
        const dropped = running() === undefined ? 'no-consenter' : running()!.receive(message.message)
        // The message is for an id that this node is assigned in a block that it does not have yet.
        if (dropped === 'wrong-receiver') pipeline.follower.hint(name)
        return dropped
      }
      case 'forward':
      case 'forward-ack':
        return pipeline.receive(name, message) ? undefined : 'not-leader'
      case 'state-request':
        link.sendTo(name, this.report(consenter.id, message.nonce))
        break
      case 'state':
        recovery()?.handleReport(consenter, message)
        break
      case 'excluded':
        onExcluded(name, message.nextId)
    }
    return undefined
  }

  /** An excluded consenter may follow the chain and take part in another recovery. */
  private isHeardFromExcluded(message: WireMessage): boolean {
    // The sender may have recovered the channel since this node's last block.
    if (message.kind === 'height') return this.deps.isRetired()
    if (message.kind !== 'excluded') return ['height-request', 'state-request', 'state'].includes(message.kind)
    // The survivors of two recoveries exclude each other. The one that is starting gives way, but once it has a block only to a later one.
    const exclusionCheck = this.deps.exclusionCheck()
    return exclusionCheck !== undefined && (exclusionCheck.isProvisional || message.nextId > this.deps.consenters().ids.next)
  }

  private report(asker: number, nonce: number): StateReport {
    const { pipeline, consenters, running, recovery } = this.deps
    const core = running()?.status()
    // The asker gives up its log if all agree, so only a node that is starting a new log itself may agree.
    const plan = running()?.awaitsLogOf(asker) ? consenters().ids : recovery()?.plan
    return {
      kind: 'state',
      nonce,
      fingerprint: plan === undefined ? 0 : fingerprintOf(pipeline.host.tip, plan),
      hasLeader: core !== undefined && core.leader !== 0,
      isNew: core?.term === 0 && core.lastIndex === 0,
      log: asker === EXCLUDED ? undefined : running()?.report(asker),
    }
  }

  /** A recovery takes effect only when all survivors have started their new logs. */
  private announceExclusion(to: string): void {
    const { link, consenters, running, exclusionCheck } = this.deps
    const silent = running()?.status().silent
    const mayExclude = silent === undefined ? exclusionCheck()?.mayExclude : silent !== 'survey'
    if (mayExclude) link.sendTo(to, { kind: 'excluded', nextId: consenters().ids.next })
  }
}
