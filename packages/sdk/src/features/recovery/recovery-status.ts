import { OrderError } from '@heddle/api/ordering-service'
import type { ChainConflict, RecoveryStatus } from '@heddle/core/internal/extension-points/chain-guard'
import type { ChainSurvey } from './chain-survey.ts'
import type { Evidence, Need, Verdict } from './recovery-rule.ts'

/** Returns the fields of a status that report a verdict. */
export function reportOf(verdict: Verdict): Pick<RecoveryStatus, 'waitingFor' | 'needsHeight' | 'needsPrunedBlocks'> {
  const need = verdict.kind === 'ask' ? verdict.need : undefined
  return {
    waitingFor: verdict.kind === 'wait' || verdict.kind === 'ask' ? verdict.nodes : [],
    needsHeight: need !== undefined && need !== 'pruned-blocks' && need !== 'stop-fabric',
    needsPrunedBlocks: need === 'pruned-blocks',
  }
}

/** Says what an orderer waits for. Only a view of all nodes can tell a loss from a partition, so the commands are left to the status. */
export function describeWait(
  verdict: Extract<Verdict, { kind: 'wait' | 'ask' }>,
  { cause, height, statedHeight }: Evidence,
  { findings }: ChainSurvey,
  { claim, importProblem }: Pick<RecoveryStatus, 'claim'> & { readonly importProblem: string | undefined },
): string {
  const need = verdict.kind === 'ask' ? verdict.need : undefined
  if (need === 'stop-fabric') return `this orderer does not order yet: ${importProblem}`
  const waits = verdict.nodes.map((node) => {
    const finding = findings.get(node)
    if (finding === undefined) return `${node}, which is being asked`
    if (finding.kind === 'ahead')
      return `${node}, which has block ${finding.block}${finding.isPruned ? ' but has pruned those that this orderer needs first' : ''}`
    if (finding.kind !== 'silent' || finding.isDisputed) return `${node}, which claims another chain`
    return `${node}, which ${finding.isPruned ? 'starts at a snapshot of a later block' : 'does not answer'}`
  })
  const state = cause === 'copied' ? 'runs from a copy of its folder, is' : 'is recovering'
  const waiting = `this orderer ${state} at block ${height - 1}, and waits for ${waits.join('; ') || 'other nodes'}`
  if (need === 'pruned-blocks') return `${waiting}; start a node that has the pruned blocks, or restore a newer backup`
  const reasons: Record<Exclude<Need, 'stop-fabric' | 'pruned-blocks'>, string> = {
    'unreached-height': `it was told that a peer has ${statedHeight} blocks`,
    claim: `${claim?.node} claims to have ${claim?.height} blocks, but has not proved it`,
    'fabric-peers': "it cannot ask Fabric's peers for blocks",
    'no-peer': 'it has heard from no peer',
    'all-empty': 'the nodes that it knows are as empty as it is',
  }
  const task = need === undefined ? 'start them' : `${reasons[need]}, so an operator must state the greatest height of any peer`
  return `${waiting}; ${task}; the status of the channel shows how to continue`
}

export function diverged(channel: string, { block, nodes }: ChainConflict): OrderError {
  const message = `the chain of ${nodes.join(', ')} contradicts that of this orderer from block ${block} on, and both are signed`
  return new OrderError('ORDER_CHAIN_DIVERGED', message, { channel, block, nodes })
}
