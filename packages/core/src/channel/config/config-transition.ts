import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import type { ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from './channel-config.ts'

/**
 * Checks that no existing organization changes its MSP id between two configurations. Fabric: Bundle.ValidateNew.
 *
 * @throws ConfigUpdateError CONFIG_UPDATE_FORBIDDEN
 */
export function checkTransition(current: ChannelConfig, next: ChannelConfig): void {
  for (const section of ['orderer', 'application'] as const) {
    const before = new Map(current.organizations[section].map(({ name, mspId }) => [name, mspId]))
    for (const { name, mspId } of next.organizations[section]) {
      const was = before.get(name)
      if (was === undefined || was === mspId) continue
      throw new ConfigUpdateError(
        'CONFIG_UPDATE_FORBIDDEN',
        `${section} organization ${name} may not change its MSP from ${was} to ${mspId}`,
        {
          section,
          organization: name,
          from: was,
          to: mspId,
        },
      )
    }
  }
}

/**
 * Checks the rules for consensus migration: the type changes only in maintenance mode, and the updates that enter and
 * leave that mode change nothing else. Orderers check this for each config update; peers do not. Which types may follow
 * which is decided elsewhere. Fabric: orderer/common/msgprocessor/maintenancefilter.go.
 *
 * @param update the update that leads from `current` to `next`
 * @throws ConfigUpdateError CONFIG_UPDATE_NOT_IN_MAINTENANCE
 */
export function checkConsensusMigration(current: ChannelConfig, next: ChannelConfig, update: ConfigUpdate): void {
  const [before, after] = [current.ordering, next.ordering]
  const typeChanges = before.consensusType !== after.consensusType
  if (before.maintenance !== after.maintenance) {
    const step = after.maintenance ? 'entering' : 'leaving'
    if (typeChanges)
      throw notInMaintenance(
        `the consensus type changes from ${before.consensusType} to ${after.consensusType} while ${step} maintenance mode`,
      )
    if (Buffer.compare(before.consensusMetadata, after.consensusMetadata) !== 0)
      throw notInMaintenance(`the consensus metadata changes while ${step} maintenance mode`)
    const other = changesBesideConsensusType(update)
    if (other !== undefined) throw notInMaintenance(`${other} while ${step} maintenance mode`)
  } else if (typeChanges && !before.maintenance) {
    throw notInMaintenance(
      `the consensus type changes from ${before.consensusType} to ${after.consensusType} outside maintenance mode`,
    )
  }
}

function notInMaintenance(reason: string): ConfigUpdateError {
  return new ConfigUpdateError('CONFIG_UPDATE_NOT_IN_MAINTENANCE', reason)
}

/** Describes how a write set differs from one that changes only /Channel/Orderer/ConsensusType, if it does. */
function changesBesideConsensusType({ writeSet }: ConfigUpdate): string | undefined {
  if (writeSet === undefined || writeSet.groups.size === 0) return 'the update changes no group'
  if (writeSet.values.size > 0) return 'the update touches values of /Channel'
  if (writeSet.groups.size > 1) return 'the update touches more than one group'
  const orderer = writeSet.groups.get('Orderer')
  if (orderer === undefined) return 'the update does not touch /Channel/Orderer'
  if (orderer.groups.size > 0) return 'the update touches groups of /Channel/Orderer'
  if (!orderer.values.has('ConsensusType')) return 'the update does not touch the consensus type'
  return orderer.values.size > 1 ? 'the update touches more values of /Channel/Orderer' : undefined
}
