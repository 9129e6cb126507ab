import type { LeaderPipeline } from '@heddle/core/plugin/ordering-tools'
import type { StoredLog } from '../log/write-ahead-log.ts'
import { type ConsenterSet, EXCLUDED } from '../membership/consenters.ts'
import type { Relay, Relayed, WireMessage } from '../messages/message.ts'
import type { StateReport } from '../messages/recovery-message.ts'
import type { LogRecovery } from '../recovery/log-recovery.ts'
import type { ClusterLink, Sender } from './cluster-link.ts'
import type { RunningConsenter } from './running-consenter.ts'
import { fingerprintOf } from './snapshot-data.ts'

export interface MessageDispatcherDeps {
  readonly pipeline: LeaderPipeline
  readonly link: ClusterLink
  readonly consenters: () => ConsenterSet
  readonly running: () => RunningConsenter | undefined
  readonly recovery: () => LogRecovery | undefined
  /** The node's log, while it waits to hear whether another recovery has replaced the one that made this log. */
  readonly heldBack: () => StoredLog | undefined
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
  handle({ name, consenter }: Sender, message: Exclude<WireMessage, Relay | Relayed>): string | undefined {
    const { pipeline, link, running, recovery, heldBack, onExcluded } = this.deps
    const isExcluded = consenter?.id === EXCLUDED
    if (isExcluded && (message.kind === 'raft' || message.kind === 'height-request')) this.announceExclusion(name)
    // The survivors of two recoveries exclude each other. The one that is starting gives way.
    const isHeard = message.kind === 'height-request' || (message.kind === 'excluded' && heldBack() !== undefined)
    if (isExcluded && !isHeard) return 'excluded-sender'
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
      log: running()?.report(asker),
    }
  }

  /** A recovery takes effect only when all survivors have started their new logs. */
  private announceExclusion(to: string): void {
    const { link, consenters, running, heldBack } = this.deps
    const silent = running()?.status().silent
    const hasProbed = silent === undefined ? heldBack()?.hardState !== undefined : silent !== 'survey'
    if (hasProbed) link.sendTo(to, { kind: 'excluded', nextId: consenters().ids.next })
  }
}
