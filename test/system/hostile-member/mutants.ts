import type { ScenarioMutant } from '../../../packages/testkit/sim/scenarios.ts'
import type { Plan } from './plan.ts'

const core = 'packages/core/src'
const session = 'packages/fabric/src/grpc/server-session.ts'
const gateway = 'packages/fabric/src/services/gateway.ts'

const after =
  (attack: Plan['attacks'][number]) =>
  ({ attacks }: Plan): boolean =>
    attacks.includes(attack)

/** Each mutant disables one defense against a hostile member. */
export const MUTANTS: readonly ScenarioMutant<Plan>[] = [
  {
    name: "identity: a caller's MSP is guessed from the lists of nodes",
    file: 'packages/identity-x509/src/admission/msp-admission.ts',
    find: 'claim.node === undefined ? claim.mspId : nodes[0]?.mspId',
    replace: 'nodes[0]?.mspId ?? claim.mspId',
    isExposedBy: after('claimIdentities'),
  },
  {
    name: 'blocks: any member of an orderer organization may sign',
    file: 'packages/api/src/channel/edit-block-signers.ts',
    find: 'return rolePrincipal(mspid, MSPRoleType.ORDERER)',
    replace: 'return rolePrincipal(mspid, MSPRoleType.MEMBER)',
    isExposedBy: (plan) => plan.ordering !== 'bft' && after('forgeBlocks')(plan),
  },
  {
    name: 'governance: elements that no policy covers are accepted',
    file: `${core}/channel/update/admit-update.ts`,
    find: 'checkAllApplied(update, changes, configMap(channelGroup))',
    replace: '',
    isExposedBy: after('exceedAuthority'),
  },
  {
    name: 'governance: updates that change nothing are accepted',
    file: `${core}/channel/update/admit-update.ts`,
    find: 'computeConfigUpdate(current.channel, current.config, { ...current.config, channelGroup })',
    replace: '',
    isExposedBy: after('exceedAuthority'),
  },
  {
    name: 'governance: organizations have no quota',
    file: `${core}/channel/update/admit-update.ts`,
    find: 'decodingUpdate(() => checkQuotas(current, channelGroup))',
    replace: '',
    isExposedBy: after('fillConfig'),
  },
  {
    name: 'budgets: unread responses are not counted',
    file: 'packages/fabric/src/grpc/server-call.ts',
    find: 'if (message.length >= MIN_COUNTED_BYTES) {',
    replace: 'if (false) {',
    isExposedBy: after('unreadResponses'),
  },
  {
    name: 'budgets: unread blocks are not counted',
    file: `${core}/deliver/chain-tail.ts`,
    find: 'tenant && this.reserve(',
    replace: 'undefined && this.reserve(',
    isExposedBy: after('unreadResponses'),
  },
  {
    name: "budgets: the transport's open requests are not counted",
    file: 'packages/transport-tcp/src/caller-budgets.ts',
    find: 'limits.maxOpenRequestBytes',
    replace: 'Number.POSITIVE_INFINITY',
    isExposedBy: after('transportRequests'),
  },
  {
    name: 'budgets: discovery is not charged for its search',
    file: 'packages/sdk/src/nodes/api/discovery/principal-sets.ts',
    find: 'if (effort.left < 0)',
    replace: 'if (false)',
    isExposedBy: after('discoveryProducts'),
  },
  {
    name: 'budgets: rich queries are not charged for their steps',
    file: 'packages/storage/src/state-db/rich-query/step-meter.ts',
    find: 'if (this.current > MAX_STEPS_AT_ONCE)',
    replace: 'if (false)',
    isExposedBy: after('expensiveQueries'),
  },
  {
    name: 'holds: an abandoned hold never ends',
    file: 'packages/sdk/src/features/key-holds/hold-table.ts',
    find: "this.end([claim], 'abandoned')",
    replace: 'undefined',
    isExposedBy: after('hoardKeys'),
  },
  {
    name: 'sessions: all have the same nonce',
    file: session,
    find: 'randomBytes(NONCE_BYTES)',
    replace: 'new Uint8Array(NONCE_BYTES)',
    isExposedBy: after('forgeProofs'),
  },
  {
    name: "sessions: a proof's signature is not checked",
    file: gateway,
    find: "authorize('gateway/CommitStatus', channel, { identity, data, signature })",
    replace: "authorizeProven('gateway/CommitStatus', channel, identity)",
    isExposedBy: after('forgeProofs'),
  },
  {
    name: 'sessions: a proof counts for every channel',
    file: gateway,
    find: 'identities.get(channel)',
    replace: 'identities.values().next().value',
    isExposedBy: after('forgeProofs'),
  },
  {
    name: 'sessions: an unsigned request needs no proof',
    file: gateway,
    find: 'call.session?.identities.get(channel)',
    replace: 'call.session?.identities.get(channel) ?? decoded.identity',
    isExposedBy: after('forgeProofs'),
  },
  {
    name: 'sessions: a canceled call keeps its response',
    file: session,
    find: 'this.outbox.delete(call)',
    replace: '',
    isExposedBy: after('cancelUnreadCalls'),
  },
  {
    name: 'sessions: an evicted session keeps its unread requests',
    file: 'packages/fabric/src/grpc/http2-call.ts',
    find: 'this.receiver = undefined\n    this.stream.resume()',
    replace: 'this.receiver = undefined',
    isExposedBy: after('fillSessionWindows'),
  },
  {
    name: 'sessions: a batch may be as large as any message',
    file: 'packages/fabric/src/grpc/http2-call.ts',
    find: "method.kind === 'session' ? MAX_BATCH_BYTES :",
    replace: '',
    isExposedBy: after('malformedSessions'),
  },
  {
    name: 'sessions: a batch may have any number of records',
    file: session,
    find: 'maxElements: MAX_BATCH_RECORDS',
    replace: '',
    isExposedBy: after('malformedSessions'),
  },
  {
    name: 'sessions: a call may take the ID of an open one',
    file: session,
    find: 'if (open !== undefined) throw',
    replace: 'if (false) throw',
    isExposedBy: after('malformedSessions'),
  },
  {
    name: 'sessions: any number of calls may be open',
    file: session,
    find: 'this.calls.size >= this.context.limits.streamsPerConnection',
    replace: 'false',
    isExposedBy: after('malformedSessions'),
  },
  {
    name: 'sessions: a follow-up may be large',
    file: session,
    find: '(followUp?.path.length ?? 0) > MAX_FOLLOW_UP_BYTES',
    replace: '(followUp?.path.length ?? 0) < 0',
    isExposedBy: after('malformedSessions'),
  },
  {
    name: 'sessions: their number has no limit',
    file: gateway,
    find: "kind: 'session', concurrency,",
    replace: "kind: 'session',",
    isExposedBy: after('floodSessions'),
  },
  {
    name: 'sessions: a client that does not read is not slowed down',
    file: session,
    find: 'await stream.flushed()\n    const resume',
    replace: 'const resume',
    isExposedBy: after('unreadSessions'),
  },
  {
    name: 'sessions: an unread response frees its slot and memory',
    file: session,
    find: 'this.session.enqueue(this, { id: this.id, response })',
    replace: 'this.session.enqueue(this, { id: this.id, response }); this.close(false)',
    isExposedBy: after('unreadSessions'),
  },
]
