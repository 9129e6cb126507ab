import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { ConfigEnvelope, MSPRole } from '@heddle/api/model'
import { parseSignaturePolicy } from '@heddle/sdk/admin'
import { type DataFolder, mspIdsIn, readCollectionsFile } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { ORDERERS } from './test-network.ts'

const MAX_ORGANIZATIONS = 16
const DEFAULT_IDS = Array.from({ length: MAX_ORGANIZATIONS }, (_, i) => `Org${i + 1}MSP`)

interface KeptChannel {
  readonly folder: DataFolder
  readonly channel: string
}

/**
 * Returns the MSP ID of each organization: those of `--msp-id` in order, or else those that the policy and the collections name. Further
 * organizations get the test network's IDs.
 *
 * @param kept a channel to keep. If it exists, its members replace those of the policies.
 * @throws CommandError COMMAND_BAD_ARGUMENT; ConfigError or PolicyError for a malformed file or policy
 */
export function devMspIds(
  options: { readonly organizations?: string; readonly mspId?: readonly string[]; readonly endorsement?: string },
  collectionFiles: readonly string[],
  kept?: KeptChannel,
): string[] {
  const given = options.mspId ?? keptIds(kept)
  const named = given ?? inOrder(namedIn(options.endorsement, collectionFiles))
  const count = Number(options.organizations ?? given?.length ?? Math.max(2, named.length))
  const least = options.mspId?.length ?? 1
  if (!Number.isInteger(count) || count < least || count > MAX_ORGANIZATIONS) {
    const message = `--organizations ${options.organizations ?? count}: expected a number from 1 to ${MAX_ORGANIZATIONS}, and at least one for each --msp-id`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message)
  }
  return DEFAULT_IDS.slice(0, count).map((id, i) => named[i] ?? id)
}

function keptIds(kept: KeptChannel | undefined): (string | undefined)[] | undefined {
  if (kept === undefined) return undefined
  const genesis = kept.folder.genesis(kept.channel)
  if (!existsSync(genesis)) return undefined
  const { config } = ConfigEnvelope.decode(Block.decode(readFileSync(genesis)).envelope(0).data)
  const members = mspIdsIn(config!)
  // The channel does not record the order of `--msp-id`, but the connection profiles do, unless the first start was interrupted.
  const ordered = DEFAULT_IDS.map((_, i) => `peerOrganizations/org${i + 1}.example.com/connection-org${i + 1}.json`)
    .map((profile) => join(kept.folder.organizations, profile))
    .flatMap((profile) => (existsSync(profile) ? [/"mspid": "(.+)"/.exec(readFileSync(profile, 'utf8'))?.[1]] : []))
  return [...members].every((id) => id === ORDERERS.mspId || ordered.includes(id)) ? ordered : inOrder(members)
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
