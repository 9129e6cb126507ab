import { memberOf } from '../channel/policy/signed-data.ts'
import { Deadlines, within } from '../concurrency/deadlines.ts'
import { HeddleError } from '../model/errors.ts'
import { NodeError } from '../node/errors.ts'
import type { ChannelNode } from '../node/peer/service-plugins/peer-host.ts'
import type { OrdererProgress } from '../node/rpc/orderer-over-transport.ts'
import type { Clock } from '../ports/clock.ts'
import type { Membership } from '../ports/identity.ts'

/** How long a remote node has to report its height. */
const PROGRESS_TIMEOUT_MS = 2_000
/** The length to which another node's description of its problem is cut. */
const MAX_PROBLEM_CHARS = 100

/** Returns a function that asks a node of a channel for its progress. A node that does not respond is described without a height. */
export function nodeDescriber(clock: Clock, membershipOf: () => Membership | undefined) {
  const deadlines = new Deadlines(clock, PROGRESS_TIMEOUT_MS)
  return async (
    role: ChannelNode['role'],
    { node: name, mspId }: { readonly node: string; readonly mspId: string },
    ask: (signal: AbortSignal) => Promise<Partial<OrdererProgress> | undefined> | Partial<OrdererProgress> | undefined,
  ): Promise<ChannelNode> => {
    const asking = new AbortController()
    const timeout = () => new NodeError('NODE_STOPPED', `${name} did not report its height`, { node: name })
    const progress = await within(deadlines, undefined, async () => ask(asking.signal), timeout).catch((error: unknown) => {
      asking.abort()
      if (error instanceof HeddleError) return undefined
      throw error
    })
    const { height, isLeader = false, identity, problem } = progress ?? {}
    const membership = membershipOf()
    const expiresAt = identity && membership && memberOf(membership, identity)?.expiresAt
    return { name, mspId, role, height, isLeader, expiresAt, problem: problem?.slice(0, MAX_PROBLEM_CHARS) || undefined }
  }
}
