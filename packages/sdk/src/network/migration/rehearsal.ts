import { NetworkError, PluginError } from '@heddle/api/internal/ports/network-errors'
import { messageOf, systemClock } from '@heddle/api/utilities'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/load-plugin'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type { OrderingDefinition } from '@heddle/core/internal/config/definition'
import { poll } from '../../admin/poll.ts'
import { resolveConfig } from '../../config/resolve-config.ts'
import type { NetworkComponents } from '../components.ts'
import { openNetwork, startNodes } from '../open-network.ts'

/** The name of the network, its channel, its peer organization and its chaincode. */
const NAME = 'rehearsal'

/** An orderer that would run the plugin. A plugin's options may refer to either name, so a rehearsal keeps both. */
export interface PlannedOrderer {
  readonly name: string
  readonly mspId: string
}

/**
 * Migrates a throwaway network in memory from solo to a plugin, and commits transactions there. A channel cannot leave a plugin that does
 * not order, and only running it shows whether it does.
 *
 * @param migrate migrates a channel without another rehearsal
 * @throws PluginError PLUGIN_NOT_SUITED
 */
export async function rehearse(
  { plugin, options, name, capabilities }: LoadedPlugin<'ordering'>,
  planned: readonly PlannedOrderer[],
  migrate: (network: NetworkComponents, channel: string, target: OrderingDefinition) => Promise<unknown>,
): Promise<void> {
  const orderers = [...Map.groupBy(planned, ({ mspId }) => mspId)].map(([mspId, nodes], index) => ({
    organization: `${NAME}${index}`,
    mspId,
    // A consortium qualifies a name that two of its members use, in a way that a configuration does not allow.
    nodes: nodes.map(({ name }) => name.replace(/[@%]/g, '_')),
  }))
  const target = { ordering: { use: plugin, options }, orderers } as OrderingDefinition
  // A channel cannot migrate to the consensus type that it has.
  const source =
    (capabilities.consensusType ?? name) === DEFAULTS['ordering.use'].value
      ? target
      : { orderers: { organization: `${NAME}-first` } }
  const definition = { ...source, organizations: [NAME], channels: { [NAME]: {} }, log: { level: 'silent' as const } }
  try {
    await openNetwork(resolveConfig(definition, { from: 'code' }), {}, undefined, async (network) => {
      const order = async (): Promise<void> => {
        await startNodes(network, false, () => {})
        await network.chaincodes.deploy(NAME, NAME, { chaincode: { invoke: () => ({ status: 200 }) } })
        const submit = () => network.gateways.admin(NAME).contract(NAME).submit(NAME)
        // A real chain has more blocks than consenters, which matters to a protocol that derives its leader from the height.
        for (const _ of planned) await submit()
        await migrate(network, NAME, target)
        await submit()
      }
      const ended = new AbortController()
      await Promise.race([order(), failOnHalt(network, ended.signal)]).finally(() => ended.abort())
      await network.scope.stop()
    })
  } catch (cause) {
    // The advice to resume an interrupted migration does not apply.
    const isStalled = cause instanceof NetworkError && cause.code === 'NETWORK_MIGRATION_INTERRUPTED'
    const reason = isStalled ? `it did not order its first block (${messageOf(cause.cause ?? cause)})` : messageOf(cause)
    const message = `${name} has failed in a rehearsal of the migration on a network in memory, so no channel was changed: ${reason}`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { plugin: name }, { cause })
  }
}

/** Without this, a rehearsal would end in a timeout that does not name the cause. */
async function failOnHalt({ nodes }: NetworkComponents, closed: AbortSignal): Promise<void> {
  const halted = await poll({ clock: systemClock, closed }, Number.POSITIVE_INFINITY, async () =>
    [...nodes.orderers.values()].map((orderer) => orderer.host(NAME)?.status().halted).find((each) => each !== undefined),
  )
  if (halted !== undefined) throw new Error(`an orderer has halted: ${halted.message}`)
}
