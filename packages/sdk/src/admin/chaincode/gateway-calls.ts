import { HeddleError } from '@heddle/api'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { Gateway } from '@heddle/client/internal/gateway/gateway'
import type { LifecycleCalls } from '../connection.ts'

/** The status with which `_lifecycle` responds to a name that has no definition. */
const NOT_FOUND = 404

/**
 * Calls `_lifecycle` through an administrator's gateway.
 *
 * @param trustsAllPeers whether the peers of other organizations may answer queries
 */
export function gatewayCalls(gateway: Gateway, channel: string, trustsAllPeers: boolean): LifecycleCalls {
  const contract = gateway.channel(channel).contract(LIFECYCLE_NAMESPACE)
  const ownPeers = { endorsingOrganizations: [gateway.identity.mspId] }
  return {
    evaluate: (name, args, isPrivate) =>
      contract.evaluate(name, args, isPrivate || !trustsAllPeers ? ownPeers : {}).catch((error: unknown) => {
        if (error instanceof HeddleError && error.code === 'EVALUATE_REFUSED' && error.data.status === NOT_FOUND) return undefined
        throw error
      }),
    callPeer: (name, args) => contract.evaluate(name, args, ownPeers),
    async submit(name, args, endorsingOrganizations) {
      await contract.submit(name, args, endorsingOrganizations === undefined ? {} : { endorsingOrganizations })
    },
  }
}
