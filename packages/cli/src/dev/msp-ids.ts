import { existsSync, readFileSync } from 'node:fs'
import { ConfigEnvelope, MSPRole } from '@heddle/api/model'
import { Block, parseSignaturePolicy } from '@heddle/sdk'
import { mspIdsIn, readCollectionsFile } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { ORDERERS } from './test-network.ts'

const MAX_ORGANIZATIONS = 16
const DEFAULT_IDS = Array.from({ length: MAX_ORGANIZATIONS }, (_, i) => `Org${i + 1}MSP`)

/**
 * Returns the MSP ID of each organization: those of `--msp-id` in order, or else those that the policy and the collections name. Further
 * organizations get the test network's IDs.
 *
 * @param keptGenesis the path of a kept channel's genesis block. If it exists, its members replace those of the policies.
 * @throws CommandError COMMAND_BAD_ARGUMENT; ConfigError or PolicyError for a malformed file or policy
 */
export function devMspIds(
  options: { readonly organizations?: string; readonly mspId?: readonly string[]; readonly endorsement?: string },
  collectionFiles: readonly string[],
  keptGenesis?: string,
): string[] {
  const named = options.mspId ?? inOrder(membersOf(keptGenesis) ?? namedIn(options.endorsement, collectionFiles))
  const count = Number(options.organizations ?? options.mspId?.length ?? Math.max(2, named.length))
  const least = options.mspId?.length ?? 1
  if (!Number.isInteger(count) || count < least || count > MAX_ORGANIZATIONS) {
    const message = `--organizations ${options.organizations ?? count}: expected a number from 1 to ${MAX_ORGANIZATIONS}, and at least one for each --msp-id`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message)
  }
  return DEFAULT_IDS.slice(0, count).map((id, i) => named[i] ?? id)
}

function membersOf(genesis: string | undefined): ReadonlySet<string> | undefined {
  if (genesis === undefined || !existsSync(genesis)) return undefined
  const { config } = ConfigEnvelope.decode(Block.decode(readFileSync(genesis)).envelope(0).data)
  return config && mspIdsIn(config)
}

function namedIn(endorsement: string | undefined, files: readonly string[]): ReadonlySet<string> {
  const collections = files.flatMap((file) => readCollectionsFile(file))
  const policies = [endorsement, ...collections.flatMap((each) => [each.policy, each.endorsementPolicy?.signaturePolicy])]
  // A policy without parentheses is the path of a channel policy.
  const principals = policies.flatMap((policy) => (policy?.includes('(') ? parseSignaturePolicy(policy).identities : []))
  return new Set(principals.map(({ principal }) => MSPRole.decode(principal).mspIdentifier))
}

function inOrder(ids: ReadonlySet<string>): (string | undefined)[] {
  // Org3MSP keeps the names and ports of Org3. The others are sorted, so that reordering a file does not swap identities.
  const own = [...ids].filter((id) => id !== ORDERERS.mspId && !DEFAULT_IDS.includes(id)).sort()
  const placed = [...DEFAULT_IDS.map((id) => (ids.has(id) ? id : own.shift())), ...own]
  return placed.slice(0, placed.findLastIndex((id) => id !== undefined) + 1)
}
