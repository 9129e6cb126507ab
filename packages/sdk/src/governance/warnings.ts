import { ConfigUpdate } from '@heddle/api/model'
import { pluginCapabilities } from '@heddle/core/internal/channel/config/capabilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { isForced } from '@heddle/core/internal/channel/update/force'
import { fewestSignatures } from '../channel-config/fewest-signatures.ts'

const ENDORSEMENT_POLICIES = {
  '/Channel/Application/Endorsement': 'transactions of chaincodes without a policy of their own',
  '/Channel/Application/LifecycleEndorsement': 'chaincode definitions',
}

/**
 * Returns the consequences of an encoded ConfigUpdate that its changed lines do not show.
 *
 * @param configs before and after the update, if they are known
 */
export function warningsOf(update: Uint8Array, configs?: readonly [ChannelConfig, ChannelConfig]): string[] {
  const warnings = Object.entries(ENDORSEMENT_POLICIES).flatMap(([path, what]) => {
    const shapes = configs?.flatMap(({ policies }) => policies.policy(path)?.shape ?? []) ?? []
    const [before, after] = shapes.map(fewestSignatures)
    if (before === undefined || after === undefined || after <= before || !Number.isFinite(after)) return []
    return `! ${what} will need the endorsements of ${after} peers instead of ${before}, and fail unless that many run and can endorse them`
  })
  const [had, has] = (configs ?? []).map(({ capabilities }) => pluginCapabilities(capabilities.channel))
  for (const name of has?.filter((each) => !had!.includes(each)) ?? [])
    warnings.push(
      `! ${name} can never be removed: the ledger cannot return to Fabric, and a node without its plugin halts the channel`,
    )
  if (isForced(ConfigUpdate.decode(update)))
    warnings.push('! the update is forced: it is accepted even if it stops the channel for good')
  return warnings
}
