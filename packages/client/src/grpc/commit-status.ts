// There are three ways to a commit status. In order of cost: the peer pushes it, the client asks for it under its session's proof of identity,
// or the client signs a request.

import { setTimeout } from 'node:timers/promises'
import { CommitStatusRequest, CommitStatusResponse, SignedCommitStatusRequest } from '@heddle/api/internal/model/messages/gateway'
import type { CommitOutcome, ProposalCall, StatusCall } from '../gateway/connection.ts'
import { IdentityProof, PROVE_IDENTITY, proofMessage } from '../protocol/session.ts'
import type { ClientSession, FollowUp, OutgoingCall } from './client-session.ts'
import type { Attempt } from './failover.ts'
import { TICK_MS } from './limits.ts'
import type { PeerLink } from './peer-link.ts'

/** What a submission leaves for the status request: the status that its peer is going to push. */
export interface Receipt {
  readonly link: PeerLink
  readonly followUp: FollowUp
}

/** Returns a call of the service gateway.Gateway. */
export function gatewayCall(
  method: string,
  request: Uint8Array,
  timeoutMs: number,
  call?: Pick<ProposalCall, 'avoidConflicts' | 'problems'>,
): OutgoingCall {
  return {
    path: `/gateway.Gateway/${method}`,
    request,
    timeoutMs,
    allowsConflicts: call?.avoidConflicts === false,
    problems: call?.problems,
  }
}

/** Returns the follow-up with which a peer pushes the status of a transaction, if the link's session has proved the client's identity. */
export function pushedStatus(link: PeerLink, call: Pick<StatusCall, 'channel' | 'transactionId'>, timeoutMs: number) {
  if (link.session?.proofs.get(call.channel) !== true) return undefined
  return { call: gatewayCall('CommitStatus', unsignedRequest(call), timeoutMs) }
}

/** Waits for the status of a transaction at one peer, and notes how far that peer has come. */
export async function statusAt(attempt: Attempt, call: StatusCall): Promise<CommitOutcome> {
  const { heights } = attempt.link
  const { result: code, blockNumber } = CommitStatusResponse.decode(await requestStatus(attempt, call))
  heights.set(call.channel, Math.max(heights.get(call.channel) ?? 0, Number(blockNumber) + 1))
  return { code, blockNumber: Number(blockNumber) }
}

async function requestStatus({ link, cancellation, timeLeft }: Attempt, call: StatusCall): Promise<Uint8Array> {
  const { channel: channelId, transactionId, identity, sign } = call
  const receipt = call.receipt as Receipt | undefined
  const pushed = receipt?.link === link ? receipt.followUp.response : undefined
  if (pushed !== undefined) {
    // A repeated attempt must ask again.
    delete receipt!.followUp.response
    return pushed(cancellation)
  }
  const { session } = link
  const unsigned = unsignedRequest(call)
  const canProve = call.signature === undefined && session?.accepts(identity) === true
  if (canProve && (await prove(session, call, timeLeft())) && session.accepts(unsigned))
    return session.call(gatewayCall('CommitStatus', unsigned, timeLeft()), cancellation)
  const request = CommitStatusRequest.encode({ channelId, transactionId, identity })
  const signed = SignedCommitStatusRequest.encode({ request, signature: call.signature ?? (await sign!(request)) })
  return link.call(gatewayCall('CommitStatus', signed, timeLeft()), cancellation)
}

/** Proves the client's identity once for all calls on a channel. If that fails, each call signs its request and gets its own error. */
function prove(session: ClientSession, { channel, identity, sign }: StatusCall, timeoutMs: number): true | Promise<boolean> {
  const send = async (): Promise<boolean> => {
    const signature = await sign!(proofMessage(session.nonce, channel, identity))
    const request = IdentityProof.encode({ channel, identity, signature })
    if (!session.accepts(request)) return false
    await session.call({ path: PROVE_IDENTITY, request, timeoutMs, allowsConflicts: false })
    return true
  }
  const settle = (isProven: boolean): boolean => {
    if (isProven) session.proofs.set(channel, true)
    else session.proofs.delete(channel)
    return isProven
  }
  if (!session.proofs.has(channel)) {
    // One signature that hangs must not hold up all calls.
    const waited = setTimeout(TICK_MS, false, { ref: false })
    session.proofs.set(channel, Promise.race([send().then(settle, () => settle(false)), waited]))
  }
  return session.proofs.get(channel)!
}

function unsignedRequest({ channel: channelId, transactionId }: Pick<StatusCall, 'channel' | 'transactionId'>): Uint8Array {
  return SignedCommitStatusRequest.encode({ request: CommitStatusRequest.encode({ channelId, transactionId }) })
}
