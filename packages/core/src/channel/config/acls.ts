import type { ACLs } from '@heddle/api/model'

const READERS = '/Channel/Application/Readers'
const WRITERS = '/Channel/Application/Writers'

/** The default policy of each resource (Fabric: core/aclmgmt/defaultaclprovider.go). */
const DEFAULTS: ReadonlyMap<string, string> = new Map([
  ['_lifecycle/CommitChaincodeDefinition', WRITERS],
  ['_lifecycle/QueryChaincodeDefinition', WRITERS],
  ['_lifecycle/QueryChaincodeDefinitions', WRITERS],
  ['_lifecycle/CheckCommitReadiness', WRITERS],
  ['lscc/ChaincodeExists', READERS],
  ['lscc/GetChaincodeData', READERS],
  ['lscc/GetCollectionsConfig', READERS],
  ['lscc/GetDeploymentSpec', READERS],
  ['lscc/GetInstantiatedChaincodes', READERS],
  ['qscc/GetChainInfo', READERS],
  ['qscc/GetBlockByNumber', READERS],
  ['qscc/GetBlockByHash', READERS],
  ['qscc/GetTransactionByID', READERS],
  ['qscc/GetBlockByTxID', READERS],
  ['cscc/GetConfigBlock', READERS],
  ['cscc/GetChannelConfig', READERS],
  ['peer/Propose', WRITERS],
  ['peer/ChaincodeToChaincode', WRITERS],
  ['event/Block', READERS],
  ['event/FilteredBlock', READERS],
  ['gateway/CommitStatus', READERS],
  ['gateway/ChaincodeEvents', READERS],
])

/** Resources for which a channel's configuration may name a policy. */
export const aclResources: readonly string[] = [...DEFAULTS.keys()]

/** Whether a resource belongs to the pre-2.0 lifecycle. Any may be listed, but only those of queries have an effect. */
export function isLegacyAclResource(resource: string): boolean {
  return resource.startsWith('lscc/')
}

/** Returns absolute policy paths by resource. Relative paths start at the Application group; empty ones are omitted. */
export function absoluteAcls(acls: ACLs | undefined): ReadonlyMap<string, string> {
  const paths = new Map<string, string>()
  for (const [resource, { policyRef }] of acls?.acls ?? []) {
    if (policyRef !== '') paths.set(resource, policyRef.startsWith('/') ? policyRef : `/Channel/Application/${policyRef}`)
  }
  return paths
}

/** Returns the policy path for a resource such as `peer/Propose`, or undefined if it has none and access is denied. */
export function policyForResource(channel: { readonly acls: ReadonlyMap<string, string> }, resource: string): string | undefined {
  return channel.acls.get(resource) ?? DEFAULTS.get(resource)
}
