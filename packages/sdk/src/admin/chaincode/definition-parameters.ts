import { pathText } from '@heddle/api/internal/config/check-shape'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { CollectionConfigPackage } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { compileApplicationPolicy, parseApplicationPolicy } from '@heddle/core/internal/channel/policy/application-policy'
import { unsatisfiableReasons } from '@heddle/core/internal/channel/policy/satisfiability'
import type { ChaincodeConfig, NetworkConfig } from '@heddle/core/internal/config/definition'
import { collectionPackage } from '../../config/collections.ts'
import { knownMspIds, type NamedPolicies, unknownMspProblems } from '../../config/endorsement-policy.ts'
import { type LedgerSettings, upgradedSettings } from './upgrade.ts'

/** The fields of a chaincode definition that organizations approve. */
export type DefinitionParameters = Definition & { readonly name: string }

/** The fields by which a committed definition is compared with a configured one. */
export type Definition = LedgerSettings & { readonly sequence: number }

/** @param current the committed definition, whose settings stay unless the chaincode's configuration names them */
export function parametersOf(
  chaincode: ChaincodeConfig,
  sequence: number,
  current: LedgerSettings | undefined,
): DefinitionParameters {
  const { name, version, collections, unnamed = [] } = chaincode
  const endorsement = unnamed.includes('endorsement') ? undefined : chaincode.endorsement
  const initRequired = unnamed.includes('initRequired') ? undefined : chaincode.initRequired
  // The version is never kept, because peers find configured code by it.
  return { sequence, name, ...upgradedSettings({ version, endorsement, initRequired, collections }, current) }
}

/** Describes how two definitions differ, apart from their sequence. */
export function differences(wanted: Definition, committed: Definition): string[] {
  const found: string[] = []
  if (wanted.version !== committed.version) found.push(`version ${wanted.version}, ledger ${committed.version}`)
  if (Buffer.compare(wanted.validationParameter, committed.validationParameter) !== 0)
    found.push('a different endorsement policy')
  if (wanted.initRequired !== committed.initRequired)
    found.push(`initRequired ${wanted.initRequired}, ledger ${committed.initRequired}`)
  const encoded = ({ collections }: Definition) => CollectionConfigPackage.encode(collectionPackage(collections))
  if (Buffer.compare(encoded(wanted), encoded(committed)) !== 0) found.push('different collections')
  return found
}

/**
 * Checks that a committed definition is the wanted one.
 *
 * @param sequence the sequence that it must have; undefined for any
 * @throws ConfigError CONFIG_DIFFERS_FROM_LEDGER
 */
export function checkSame(
  channel: string,
  wanted: DefinitionParameters,
  sequence: number | undefined,
  committed: Definition,
): void {
  const found = differences(wanted, committed)
  if (sequence !== undefined && sequence !== committed.sequence)
    found.unshift(`sequence ${sequence}, ledger ${committed.sequence}`)
  if (found.length === 0) return
  const message = `chaincode ${wanted.name} on channel ${channel}: ${found.join('; ')}. To upgrade, set sequence: ${committed.sequence + 1}`
  throw new ConfigError('CONFIG_DIFFERS_FROM_LEDGER', message, { channel, chaincode: wanted.name, differences: found })
}

/**
 * Rejects an endorsement policy that refers to a policy or to MSPs that the channel lacks. Every transaction would fail with
 * ENDORSEMENT_POLICY_FAILURE.
 *
 * @param network its organizations may be named before they join the channel, if the policy can be satisfied without them
 * @throws ConfigError CONFIG_CONTRADICTION
 */
export function checkEndorsement(
  { name, endorsement, collections }: NamedPolicies & { readonly name: string },
  config: ChannelConfig,
  network: Pick<NetworkConfig, 'organizations' | 'orderers'>,
): void {
  const { channel, organizations } = config
  const known = knownMspIds({ organizations: organizations.application, orderers: organizations.orderer }, network)
  const [unknown] = unknownMspProblems(
    { endorsement, collections },
    known,
    ['chaincodes', name],
    `is not a member of channel ${channel}`,
  )
  if (unknown !== undefined)
    throw new ConfigError('CONFIG_CONTRADICTION', `${pathText(unknown.path)} ${unknown.message}`, { channel, chaincode: name })
  if (endorsement !== undefined) checkPolicy(name, 'endorsement', endorsement, config)
  for (const [index, { endorsementPolicy }] of collections.entries()) {
    const { signaturePolicy, channelConfigPolicy: path } = endorsementPolicy ?? {}
    const policy = signaturePolicy || (path?.startsWith('/') ? path : undefined)
    if (policy !== undefined) checkPolicy(name, `collections[${index}].endorsementPolicy`, policy, config)
  }
}

function checkPolicy(name: string, option: string, endorsement: string, config: ChannelConfig): void {
  const { channel } = config
  const invalid = (reason: string, policy: string): ConfigError =>
    new ConfigError('CONFIG_CONTRADICTION', `chaincodes.${name}.${option} ${reason}`, { channel, chaincode: name, policy })
  const policy = parseApplicationPolicy(endorsement)
  const { channelConfigPolicyReference: path } = policy
  if (path !== undefined && config.policies.policy(path) === undefined) {
    const application = [...(config.config.channelGroup?.groups.get('Application')?.policies.keys() ?? [])]
    const known = application.map((each) => `/Channel/Application/${each}`)
    throw invalid(`refers to ${path}, which channel ${channel} does not have${suggestion(path, known)}`, path)
  }
  const { mspIds } = config.membership
  const missing = unsatisfiableReasons(compileApplicationPolicy(policy, config).shape, mspIds)
  if (missing !== undefined)
    throw invalid(`cannot be satisfied: ${missing.join('; ')}; there are ${mspIds.join(', ')}`, endorsement)
}
