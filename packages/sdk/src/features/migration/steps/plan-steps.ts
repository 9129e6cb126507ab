import type { IdentityProvider } from '@heddle/api'
import { listedBlockSigners, setBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { channelGroupOf } from '@heddle/api/internal/channel/edit-tree'
import { type Config, type ConfigGroup, ConfigUpdate } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { nextVersion } from '@heddle/core/internal/channel/config/config-map'
import { withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import type { ConsensusDefinition } from '@heddle/core/internal/channel/genesis/definition'
import { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
import { withPrecondition } from '@heddle/core/internal/channel/update/precondition'
import {
  addOrdererOrganization,
  removeOrganization,
  setConsensusType,
  setConsenterMapping,
  setEndpoints,
  setMaintenance,
  setNodes,
} from '../../../channel-config/edit-config.ts'
import type { MigrationStep } from './types.ts'

/** Where a migration should leave a channel. */
export interface MigrationGoal {
  /** Undefined to keep the current consensus. */
  readonly consensus: ConsensusDefinition | undefined
  /** The config groups of the orderer organizations that must leave the channel. */
  readonly leaving: readonly string[]
}

/** A step, with the configurations before and after it. */
export interface PlannedStep {
  readonly step: MigrationStep
  /** The encoded ConfigUpdate. */
  readonly update: Uint8Array
  readonly before: ChannelConfig
  readonly after: ChannelConfig
}

/** Returns the steps from a configuration to the goal. They depend on nothing else, which is how a migration resumes at any point. */
export function planSteps(current: ChannelConfig, goal: MigrationGoal, provider: IdentityProvider): readonly PlannedStep[] {
  const steps: PlannedStep[] = []
  for (let before = current, next = nextStep(before, goal); next !== undefined; next = nextStep(before, goal)) {
    const { step, edited } = next
    const update = withPrecondition(before, computeConfigUpdate(before.channel, before.config, edited))
    copyVersions(update.writeSet!, channelGroupOf(edited))
    const sequence = nextVersion(before.config.sequence)
    const after: ChannelConfig = withEarlierLists(channelConfigFrom(before.channel, { ...edited, sequence }, provider), before)
    steps.push({ step, update: ConfigUpdate.encode(update), before, after })
    before = after
  }
  return steps
}

function nextStep(current: ChannelConfig, goal: MigrationGoal): { step: MigrationStep; edited: Config } | undefined {
  const { config, ordering, organizations } = current
  const { consensus } = goal
  const isMember = (group: string): boolean => organizations.orderer.some(({ name }) => name === group)
  if (consensus !== undefined && consensus.type !== ordering.consensusType) {
    // Their orderers can fetch blocks only as members.
    const joining = consensus.organizations.filter(({ name }) => !isMember(name))
    if (joining.length > 0) return { step: 'add-organizations', edited: joining.reduce(addOrdererOrganization, config) }
    if (!ordering.maintenance) return { step: 'enter-maintenance', edited: setMaintenance(config, true) }
    return { step: 'hand-over', edited: handOver(current, consensus) }
  }
  if (ordering.maintenance) return { step: 'leave-maintenance', edited: setMaintenance(config, false) }
  const leaving = goal.leaving.filter(isMember)
  if (leaving.length === 0) return undefined
  return {
    step: 'remove-organizations',
    edited: leaving.reduce((rest, name) => removeOrganization(rest, 'orderer', name), config),
  }
}

/** Sets the type, metadata, orderers, consenter mapping and block validation policy in one update, as Fabric does. */
function handOver(current: ChannelConfig, { type, metadata, consenters, orderers, organizations }: ConsensusDefinition): Config {
  let edited = setConsensusType(current.config, type, metadata ?? new Uint8Array(0))
  for (const { name, nodes = [], endpoints = [] } of organizations) {
    const earlier = current.organizations.orderer.find((each) => each.name === name)!.nodes
    if (nodes.length + earlier.length > 0) edited = setNodes(edited, 'orderer', name, nodes, earlier)
    // Without both lists, nothing shows which endpoints belong to the orderers that retire.
    if (nodes.length === 0 || earlier.length === 0) edited = setEndpoints(edited, name, endpoints)
  }
  edited = setConsenterMapping(edited, consenters ?? [])
  // A policy that the administrators wrote in another form is theirs to change.
  return orderers === undefined || listedBlockSigners(edited) === undefined ? edited : setBlockSigners(edited, orderers)
}

/** Gives the elements of an edited configuration the versions that they have once the update is applied. */
function copyVersions(written: ConfigGroup, group: ConfigGroup): void {
  group.version = written.version
  for (const [name, { version }] of written.values) group.values.get(name)!.version = version
  for (const [name, { version }] of written.policies) group.policies.get(name)!.version = version
  for (const [name, child] of written.groups) copyVersions(child, group.groups.get(name)!)
}
