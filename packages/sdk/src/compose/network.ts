import { systemRandom } from '@heddle/api/internal/environment/random'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { inProcessHub, withLabels } from '@heddle/api/transport'
import type { Environment, Logger, Metrics } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { close, type Provider, useFactory, useValue } from '@heddle/core/internal/compose/provider'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { NETWORK_UPKEEP } from '../features/upkeep/providers.ts'
import { loadPlugins } from './plugins/load-plugins.ts'
import { ProcessContext } from './process-context.ts'

/** The environment of work that belongs to no node: clients, deployments, certificate authorities. */
export const NetworkEnvironmentToken = coreToken<Environment>('NetworkEnvironment')

// The tokens have the names under which the factories take them.
const { Clock: clock, Random: random, Logger: logger, Metrics: metrics, SignaturePool: signatures } = Tokens
const { Config: config, Plugins: plugins, PluginContext: context } = Context
const { Hub: hub } = ProcessContext
const environment = NetworkEnvironmentToken

/** The components that all nodes of a process share. Dynamic imports keep unused dependencies out of the start-up time. */
export const NETWORK_PROVIDERS: readonly Provider[] = [
  useValue(clock, systemClock),
  useFactory(random, { config }, ({ config: { seed } }) => (seed === undefined ? systemRandom() : seededRandom(seed))),
  useFactory(logger, { config }, ({ config }) => createLogger(config)),
  useFactory(metrics, { config }, ({ config }) => createMetrics(config)),
  useFactory(
    signatures,
    {},
    {
      create: async () =>
        (await import('@heddle/identity-x509/internal/signature-pool/threaded-signature-pool')).createSignaturePool(),
      stop: close,
    },
  ),
  ...NETWORK_UPKEEP,
  useFactory(hub, {}, () => inProcessHub()),
  useFactory(environment, { config, clock, random, logger, metrics, hub }, ({ config, hub, ...shared }) => {
    const transport = hub.connect({ name: `network ${config.name}`, identity: new Uint8Array(0) }, shared.metrics)
    return { ...shared, transport, disk: memoryDisk() }
  }),
  useFactory(plugins, { config, environment }, ({ config, environment }) => loadPlugins(config, environment)),
  useFactory(context, { config, environment, signatures }, ({ config: { name, base }, environment, signatures }) => ({
    node: name,
    mspId: '',
    identity: new Uint8Array(0),
    // Instruments of the same name must have the same labels here as on the nodes.
    environment: { ...environment, metrics: withLabels(environment.metrics, { node: name }) },
    signatures,
    ...(base === undefined ? {} : { base }),
  })),
  useFactory(
    Tokens.IdentityProvider,
    { plugins, context },
    {
      create: ({ plugins, context }) => plugins.identity.create(context),
      stop: close,
    },
  ),
]

export async function createLogger(config: NetworkConfig): Promise<Logger> {
  const { log, name } = config
  // An operator can raise the log level at run time through the operations endpoint.
  if (log.level === 'silent' && Object.keys(log.subsystems).length === 0 && !servesOperations(config)) return silentLogger
  const { pinoLogger } = await import('../observability/pino-logger.ts')
  return (await pinoLogger({ level: log.level, subsystems: log.subsystems })).child({ network: name })
}

async function createMetrics(config: NetworkConfig): Promise<Metrics> {
  if (!servesOperations(config)) return noMetrics
  const { prometheusMetrics } = await import('../observability/metrics.ts')
  return prometheusMetrics({ process: true })
}

function servesOperations({ operations, nodes, authorities }: NetworkConfig): boolean {
  return operations !== undefined || [...nodes, ...authorities].some((node) => node.operations !== undefined)
}
