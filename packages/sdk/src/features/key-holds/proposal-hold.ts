import { addAbortListener } from 'node:events'
import { acceptedSigner } from '@heddle/api/internal/channel/preverify'
import { decodeChaincodeAction, decodeProposalResponsePayload } from '@heddle/api/internal/model/hot-codec'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { TxRwSet } from '@heddle/api/ledger'
import { decoded, decodeTxRwSet } from '@heddle/api/model'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import { EndorseError } from '@heddle/client/internal/gateway/errors'
import { DEFAULT_TIMEOUTS } from '@heddle/client/internal/gateway/options'
import type { ParsedProposal } from '@heddle/core/internal/endorse/proposal'
import type { HeldProposal } from '@heddle/core/internal/extension-points/conflict-avoidance'
import { during, type Step } from '@heddle/core/internal/extension-points/step-recorder'
import { cachedDefinition } from '@heddle/core/internal/lifecycle/definitions'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { BlockState } from '@heddle/core/internal/validate/block-state'
import { findConflict } from '@heddle/core/internal/validate/mvcc'
import { RangeBudget } from '@heddle/core/internal/validate/range-queries'
import { UpdateBatch } from '@heddle/core/internal/validate/update-batch'
import { footprintOf } from './footprint.ts'
import type { KeyClaim } from './hold-table.ts'
import type { KeyHolds } from './key-holds.ts'
import { MAX_FOOTPRINT_KEYS, MAX_SIMULATIONS, MAX_TIMEOUT_MS, WAIT_SHARE } from './limits.ts'

/** Holds one proposal while a transaction that conflicts with it is in flight. When that is not possible, the proposal proceeds. */
export class ProposalHold implements HeldProposal {
  private readonly startedAt: number
  /** When a wait must end, so that the proposal can still be endorsed. */
  private deadline = 0
  private simulations = 1
  private claim: KeyClaim | undefined

  constructor(
    private readonly holds: KeyHolds,
    private readonly peer: PeerChannel,
    private readonly call: ProposalCall,
    private readonly proposal: ParsedProposal,
    private readonly signal: AbortSignal | undefined,
    private readonly step: Step,
  ) {
    this.startedAt = holds.clock.monotonic()
  }

  async isOutdatedAfterWait(
    endorser: { readonly node: string; readonly mspId: string },
    payload: Uint8Array,
    height: number,
  ): Promise<boolean> {
    const { peer, proposal } = this
    const { table, clock } = this.holds
    const rwset = applicationResults(payload)
    const footprint = rwset && footprintOf(rwset)
    if (rwset === undefined || footprint === undefined) {
      this.release()
      return false
    }
    const mayOpen = this.claim === undefined && (endorser.mspId === peer.mspId || (await this.isGenuine()))
    this.checkRunning()
    if (mayOpen) this.open()
    const { claim } = this
    if (claim === undefined) return false
    const waiting = table.acquire(claim, footprint, proposal.bytes.length + 2 * payload.length)
    if (waiting !== undefined) await during(this.step.child('hold'), this.wait(claim, waiting))
    if (this.isCanceled) throw new EndorseError('ENDORSE_TIMEOUT', 'the call was canceled', { transactionId: proposal.txId })
    this.checkRunning()
    if (claim.state !== 'endorsing' && (waiting === undefined || clock.monotonic() >= this.deadline)) return false
    if (peer.committed === height && endorser.node === peer.node) return false
    if (!(await this.isOutdated(rwset).catch(() => false))) return false
    if (++this.simulations <= MAX_SIMULATIONS && clock.monotonic() < this.deadline) return true
    this.release()
    return false
  }

  /** Keeps the keys while the client signs and submits the transaction. */
  endorsed(payload: Uint8Array): void {
    if (this.isCanceled) this.release()
    else if (this.claim !== undefined) this.holds.table.endorsed(this.claim, payload)
  }

  release(): void {
    this.holds.table.end([this.claim], 'withdrawn')
  }

  /** The gateway then holds the proposal at another peer. */
  private checkRunning(): void {
    if (!this.peer.running) throw this.peer.committer.failure
  }

  private get isCanceled(): boolean {
    return this.signal?.aborted === true || this.call.cancellation?.canceled === true
  }

  /** A peer of another organization can pretend to have endorsed anything, for any creator. */
  private async isGenuine(): Promise<boolean> {
    const { host, ledger } = this.peer
    const { creator, proposalBytes, signature, chaincode } = this.proposal
    const signed = { identity: creator, data: proposalBytes, signature }
    const checks = Promise.all([host.verifyInTransaction(signed), cachedDefinition(ledger.state, chaincode)])
    return checks.then(
      (results) => results.every(Boolean),
      () => false,
    )
  }

  private open(): void {
    const { holds } = this
    const { config, mspId } = this.peer
    const creator = acceptedSigner(config.membership, this.proposal.creator)
    if (creator === undefined) return
    const timeout = Math.min(this.call.timeout ?? DEFAULT_TIMEOUTS.endorse, MAX_TIMEOUT_MS)
    const endorsementMs = holds.clock.monotonic() - this.startedAt
    this.deadline = this.startedAt + Math.min(WAIT_SHARE * timeout, timeout - 2 * endorsementMs)
    // Another organization can issue any number of identities, so it counts as one client.
    const client = creator.mspId === mspId ? creator : { mspId: creator.mspId, id: `organization ${creator.mspId}` }
    this.claim = holds.table.open(this.proposal.txId, client)
  }

  private async wait(claim: KeyClaim, waiting: Promise<void>): Promise<void> {
    const { holds } = this
    const { cancellation } = this.call
    const since = holds.clock.monotonic()
    const giveUp = (): void => {
      this.deadline = 0
      this.release()
    }
    const timer = holds.clock.setTimer(Math.max(0, this.deadline - since), giveUp, true)
    using _ = this.signal && addAbortListener(this.signal, giveUp)
    cancellation?.notify(giveUp)
    await waiting
    cancellation?.notify(undefined)
    timer.cancel()
    const outcome = claim.state === 'endorsing' ? 'served' : 'unheld'
    holds.recordWait(this.proposal.chaincode, this.isCanceled ? 'canceled' : outcome, holds.clock.monotonic() - since)
  }

  /** Applies the rule of validation to the current state. */
  private async isOutdated(rwset: TxRwSet): Promise<boolean> {
    const state = new BlockState(this.peer.ledger.state)
    await state.loadRead([rwset])
    const budget = new RangeBudget(MAX_FOOTPRINT_KEYS)
    const conflict = await findConflict(rwset, state, new UpdateBatch(), budget)
    // A range that is too long to check counts as changed, unless it was held throughout the simulation.
    if (!budget.charge(0)) return this.simulations === 1
    // The endorser may be ahead of this peer.
    return conflict !== undefined && (conflict.read?.blockNumber ?? 0) < this.peer.committed
  }
}

/** Every transaction reads its chaincode's definition, which is not worth holding. Returns undefined for malformed results. */
function applicationResults(payload: Uint8Array): TxRwSet | undefined {
  const all = decoded(() => decodeTxRwSet(decodeChaincodeAction(decodeProposalResponsePayload(payload).extension).results))
  return all && { namespaces: all.namespaces.filter(({ namespace }) => namespace !== LIFECYCLE_NAMESPACE) }
}
