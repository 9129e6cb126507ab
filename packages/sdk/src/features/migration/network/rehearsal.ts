import { NetworkError, PluginError } from '@heddle/api/internal/ports/network-errors'
import { MAX_TIMER_MS, messageOf, systemClock } from '@heddle/api/utilities'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { poll } from '../../../admin/poll.ts'
import { loadPlugin } from '../../../compose/plugins/builtin-plugins.ts'
import { resolveConfig } from '../../../config/resolve-config.ts'
import type { NetworkComponents } from '../../../network/components.ts'
import { openNetwork, startNodes } from '../../../network/open-network.ts'
import { MIGRATION_STALL_TIMEOUT_MS } from '../limits.ts'
import type { MigrateOptions } from '../steps/types.ts'

/** The name of the chaincode, and the start of the names of the organizations. */
const NAME = 'heddle-rehearsal'
/** The plugin starts, orders two config updates and a transaction, and stops. Each may take a timeout. */
const STEPS = 5

interface Rehearsal {
  readonly channel: string
  /** The orderers that would run the plugin. Its options may refer to any of these names, so a rehearsal keeps them. */
  readonly orderers: readonly { readonly name: string; readonly mspId: string }[]
  /** The milliseconds that one step may take. */
  readonly timeout: number | undefined
  /** Migrates a channel without another rehearsal. */
  migrate(network: NetworkComponents, channel: string, options: MigrateOptions): Promise<unknown>
}

/**
 * Migrates a throwaway network in memory from solo to a plugin, and commits a transaction there. A channel cannot leave a plugin that does
 * not order, and only running it shows whether it does.
 *
 * @throws PluginError PLUGIN_NOT_SUITED
 */
export async function rehearse(plugin: LoadedPlugin<'ordering'>, rehearsal: Rehearsal): Promise<void> {
  const { channel, orderers, migrate } = rehearsal
  const timeout = Math.min(rehearsal.timeout ?? MIGRATION_STALL_TIMEOUT_MS, MAX_TIMER_MS)
  const [before, configuration] = await configurationsOf(plugin, rehearsal)
  const ended = new AbortController()
  const failure = Promise.withResolvers<never>()
  const order = async (network: NetworkComponents): Promise<void> => {
    await startNodes(network, false, () => {})
    await network.chaincodes.deploy(channel, NAME, { chaincode: { invoke: () => ({ status: 200 }) } })
    const { organizations, gateways } = network
    const client = organizations.clientIdentity(organizations.get(NAME).member('admin', { role: 'admin' }))
    const contract = gateways.connect(client, { timeouts: { submit: timeout } }).contract(NAME)
    // A real chain has more blocks than consenters, which matters to a protocol that derives its leader from the height.
    for (const _ of orderers) await contract.submit(NAME)
    await migrate(network, channel, { configuration, timeout, allowWeakerFaultModel: true })
    await contract.submit(NAME)
    await network.scope.stop()
  }
  try {
    const opened = openNetwork(before, {}, undefined, (network) => {
      failOnHalt(network, channel, STEPS * timeout, ended.signal).catch(failure.reject)
      return Promise.race([order(network), failure.promise])
    })
    // A plugin that has failed may also keep its network from stopping.
    await Promise.race([opened, failure.promise])
  } catch (cause) {
    // The advice to resume an interrupted migration does not apply.
    const isStalled = cause instanceof NetworkError && cause.code === 'NETWORK_MIGRATION_INTERRUPTED'
    const reason = isStalled ? `the step ${cause.data.step} was not ordered (${messageOf(cause.cause)})` : messageOf(cause)
    const message = `${plugin.name} has failed in a rehearsal of the migration on a network in memory, so no channel was changed: ${reason}`
    throw new PluginError('PLUGIN_NOT_SUITED', message, { plugin: plugin.name }, { cause })
  } finally {
    ended.abort()
  }
}

/** Returns the configurations before and after the migration. */
async function configurationsOf(
  { plugin, options, name, capabilities }: LoadedPlugin<'ordering'>,
  { channel, orderers: planned }: Rehearsal,
): Promise<[NetworkConfig, NetworkConfig]> {
  const base = { organizations: [NAME], channels: { [channel]: {} }, log: { level: 'silent' as const } }
  const first = resolveConfig({ ...base, orderers: { organization: `${NAME}-first` } }, { from: 'code' })
  const orderers = [...Map.groupBy(planned, ({ mspId }) => mspId)].map(([mspId, nodes], index) => ({
    name: `${NAME}-${index}`,
    group: `${NAME}-${index}`,
    mspId,
    // A consortium qualifies a name that two of its members use, in a way that a configuration does not allow.
    nodes: nodes.map((node) => node.name.replace(/[@%]/g, '_')),
  }))
  const target = { ...first, ordering: { use: plugin, options } as NetworkConfig['ordering'], orderers }
  // A channel cannot migrate to the consensus type that it has.
  const { consensusType } = (await loadPlugin('ordering', first.ordering)).capabilities
  return [(capabilities.consensusType ?? name) === consensusType ? target : first, target]
}

/** Rejects when an orderer halts, which would otherwise end in a timeout that does not name the cause, or when the time is up. */
async function failOnHalt({ nodes }: NetworkComponents, channel: string, waitMs: number, closed: AbortSignal): Promise<void> {
  const halted = await poll({ clock: systemClock, closed }, waitMs, async () =>
    [...nodes.orderers.values()].map((orderer) => orderer.host(channel)?.status().halted).find((each) => each !== undefined),
  )
  if (!closed.aborted) throw new Error(halted ? `an orderer has halted: ${halted.message}` : `it has not ended in ${waitMs} ms`)
}
