import type { ScenarioMutant } from '../../../packages/testkit/sim/scenarios.ts'
import type { Plan } from './plan.ts'

const core = 'packages/core/src'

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
    file: `${core}/flow/deliver/chain-tail.ts`,
    find: 'tenant && this.reserve(number, tenant, signal)',
    replace: 'undefined',
    isExposedBy: after('unreadResponses'),
  },
  {
    name: "budgets: the transport's open requests are not counted",
    file: 'packages/transport-tcp/src/caller-budgets.ts',
    find: 'bytes + OPEN_REQUEST_BYTES',
    replace: '0',
    isExposedBy: after('transportRequests'),
  },
  {
    name: 'budgets: discovery is not charged for its search',
    file: `${core}/node/peer/discovery/principal-sets.ts`,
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
    file: `${core}/node/peer/holds/hold-table.ts`,
    find: "this.end([claim], 'abandoned')",
    replace: 'undefined',
    isExposedBy: after('hoardKeys'),
  },
]
