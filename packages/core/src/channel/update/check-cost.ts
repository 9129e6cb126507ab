import type { IdentityProvider } from '@heddle/api'
import type { SignedData } from '@heddle/api/identity'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { utf8Bytes } from '@heddle/api/ledger'
import type { ConfigGroup } from '@heddle/api/model'
import type { ChannelConfig } from '../config/channel-config.ts'
import { readListedNodes } from '../config/listed-nodes.ts'
import { MAX_EXPENSIVE_SIGNERS } from './limits.ts'
import { organizationGroups } from './organization-quota.ts'

/**
 * Asks the identity plugin about each MSP that an update adds or changes, or for which it lists new nodes.
 *
 * @throws IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function checkMspCosts(current: ChannelConfig, next: ConfigGroup, provider: IdentityProvider): void {
  const before = organizationGroups(channelGroupOf(current.config))
  for (const [path, group] of organizationGroups(next)) {
    const old = before.get(path)
    const [config, previous] = [group, old].map((each) => each?.values.get('MSP')?.value)
    const known = new Set(nodeCertificatesOf(old))
    const listed = nodeCertificatesOf(group).filter((pem) => !known.has(pem))
    if (config !== undefined && (previous === undefined || Buffer.compare(config, previous) !== 0 || listed.length > 0))
      provider.screenMsp?.(config, previous, listed.map(utf8Bytes))
  }
}

function nodeCertificatesOf(group: ConfigGroup | undefined): string[] {
  if (group === undefined) return []
  return [...readListedNodes(group, 'AnchorPeers'), ...readListedNodes(group, 'Endpoints')].map(({ certificate }) => certificate)
}

/**
 * Bounds the work of checking an update's signers. A few may be expensive, so that the administrators of an expensive MSP can
 * repair it.
 *
 * @throws IdentityError IDENTITY_TOO_EXPENSIVE
 */
export function checkSignerCosts({ membership }: ChannelConfig, signatures: readonly SignedData[]): void {
  let expensive = 0
  for (const { identity } of signatures) {
    try {
      membership.screen?.(identity, 'ledger')
    } catch (error) {
      if (!isVerdict(error) || ++expensive > MAX_EXPENSIVE_SIGNERS) throw error
    }
  }
}
