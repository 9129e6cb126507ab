import { readFileSync } from 'node:fs'
import { PolicyError } from '@heddle/api/internal/channel/errors'
import { checkShape, type Problem, pathText } from '@heddle/api/internal/config/check-shape'
import { ConfigError } from '@heddle/api/internal/config/errors'
import type { ApplicationPolicy, CollectionConfigPackage, SignaturePolicy, StaticCollectionConfig } from '@heddle/api/model'
import { decodeText, messageOf } from '@heddle/api/utilities'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import type { CollectionDefinition } from '@heddle/core/internal/config/collection-definition'
import { asGoStruct } from '@heddle/core/internal/config/go-json'
import { COLLECTIONS_SCHEMA } from './chaincode-schema.ts'

/** Fabric's default. */
const MAX_PEER_COUNT = 1

/**
 * Reads and validates a collections_config.json.
 *
 * @throws ConfigError CONFIG_FILE_UNREADABLE, CONFIG_SYNTAX, CONFIG_INVALID
 */
export function readCollectionsFile(path: string): readonly CollectionDefinition[] {
  let collections: readonly CollectionDefinition[]
  try {
    collections = asGoStruct(COLLECTIONS_SCHEMA, JSON.parse(decodeText(readFileSync(path)))) as CollectionDefinition[]
  } catch (cause) {
    if (cause instanceof SyntaxError) throw new ConfigError('CONFIG_SYNTAX', `${path}: ${cause.message}`, { path }, { cause })
    throw new ConfigError('CONFIG_FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { path }, { cause })
  }
  const malformed = checkShape(COLLECTIONS_SCHEMA, collections)
  const problems = malformed.length > 0 ? malformed : collectionProblems(collections, [])
  if (problems.length === 0) return collections
  const lines = problems.map((problem) => `${path}: ${pathText(problem.path) || 'the file'} ${problem.message}`)
  throw new ConfigError('CONFIG_INVALID', lines.join('\n'), { path })
}

/**
 * Returns the problems of well-shaped collections that do not depend on the channel.
 *
 * @param at their path in the configuration
 */
export function collectionProblems(collections: readonly CollectionDefinition[], at: Problem['path']): Problem[] {
  const problems: Problem[] = []
  for (const [index, collection] of collections.entries()) {
    const { name, policy, requiredPeerCount = 0, maxPeerCount = MAX_PEER_COUNT, endorsementPolicy } = collection
    const report = (message: string, ...path: string[]): void => void problems.push({ path: [...at, index, ...path], message })
    const parsed = (text: string, ...path: string[]): SignaturePolicy | undefined => {
      try {
        return parseSignaturePolicy(text).rule
      } catch (error) {
        if (!(error instanceof PolicyError)) throw error
        return void report(`is not a valid policy: ${error.message}`, ...path)
      }
    }
    if (collections.findIndex((each) => each.name === name) < index) report(`repeats the name '${name}'`, 'name')
    if (requiredPeerCount > maxPeerCount) report(`must not exceed maxPeerCount, which is ${maxPeerCount}`, 'requiredPeerCount')
    if (!isAnyOf(parsed(policy, 'policy')))
      report("must list the members with OR, as in OR('Org1MSP.member', 'Org2MSP.member')", 'policy')
    const { signaturePolicy, channelConfigPolicy } = endorsementPolicy ?? {}
    if (signaturePolicy && channelConfigPolicy)
      report("needs either 'signaturePolicy' or 'channelConfigPolicy'", 'endorsementPolicy')
    if (signaturePolicy) parsed(signaturePolicy, 'endorsementPolicy', 'signaturePolicy')
  }
  return problems
}

function isAnyOf(rule: SignaturePolicy | undefined): boolean {
  return rule?.nOutOf === undefined || (rule.nOutOf.n === 1 && rule.nOutOf.rules.every(isAnyOf))
}

/**
 * Converts valid collections to their form in a chaincode definition, as Fabric's `peer` does, except that a new collection is for members
 * only unless it says otherwise.
 *
 * @param current the collections of the definition that is upgraded. They and their properties stay unless they are named.
 */
export function collectionConfigs(
  collections: readonly CollectionDefinition[],
  current: readonly StaticCollectionConfig[] = [],
): StaticCollectionConfig[] {
  const named = collections.map((each): StaticCollectionConfig => {
    const kept = current.find(({ name }) => name === each.name)
    return {
      name: each.name,
      memberOrgsPolicy: { signaturePolicy: parseSignaturePolicy(each.policy) },
      requiredPeerCount: each.requiredPeerCount ?? kept?.requiredPeerCount ?? 0,
      maximumPeerCount: each.maxPeerCount ?? kept?.maximumPeerCount ?? MAX_PEER_COUNT,
      blockToLive: each.blockToLive ?? kept?.blockToLive ?? 0,
      memberOnlyRead: each.memberOnlyRead ?? kept?.memberOnlyRead ?? true,
      memberOnlyWrite: each.memberOnlyWrite ?? kept?.memberOnlyWrite ?? true,
      endorsementPolicy:
        each.endorsementPolicy === undefined ? kept?.endorsementPolicy : applicationPolicy(each.endorsementPolicy),
    }
  })
  const namesake = (list: readonly StaticCollectionConfig[], { name }: StaticCollectionConfig) =>
    list.find((each) => each.name === name)
  // The order is part of the definition, and must not depend on which collections an organization leaves out.
  if (current.every((each) => namesake(named, each))) return named
  return [...current.map((each) => namesake(named, each) ?? each), ...named.filter((each) => !namesake(current, each))]
}

/** Wraps collections in the message that the lifecycle functions take. */
export function collectionPackage(configs: readonly StaticCollectionConfig[]): CollectionConfigPackage {
  return { config: configs.map((staticCollectionConfig) => ({ staticCollectionConfig })) }
}

function applicationPolicy({
  signaturePolicy,
  channelConfigPolicy,
}: NonNullable<CollectionDefinition['endorsementPolicy']>): ApplicationPolicy | undefined {
  if (signaturePolicy) return { signaturePolicy: parseSignaturePolicy(signaturePolicy), channelConfigPolicyReference: undefined }
  return channelConfigPolicy ? { signaturePolicy: undefined, channelConfigPolicyReference: channelConfigPolicy } : undefined
}
