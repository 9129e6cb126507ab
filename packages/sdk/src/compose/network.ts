import { systemRandom } from '@heddle/api/internal/environment/random'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { inProcessHub, withLabels } from '@heddle/api/transport'
import type { Environment, Logger, Metrics } from '@heddle/api/utilities'
import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { close, type Provider, useFactory } from '@heddle/core/internal/compose/provider'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { AttemptTurns, AttemptTurnsToken } from '@heddle/core/internal/node/peer/deaths/block-attempts'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { loadPlugins } from './plugins/load-plugins.ts'
import { ProcessContext } from './process-context.ts'

/** The environment of work that belongs to no node: clients, deployments, certificate authorities. */
export const NetworkEnvironmentToken = coreToken<Environment>('NetworkEnvironment')

const { Clock, Random, SignaturePool, IdentityProvider } = Tokens
const { Config, Plugins, PluginContext } = Context
const { Hub } = ProcessContext

/** The components that all nodes of a process share. Dynamic imports keep unused dependencies out of the start-up time. */
export const NETWORK_PROVIDERS: readonly Provider[] = [
  useFactory(Clock, [], { create: () => systemClock }),
  useFactory(Random, [Config], { create: ({ seed }) => (seed === undefined ? systemRandom() : seededRandom(seed)) }),
  useFactory(Tokens.Logger, [Config], { create: createLogger }),
  useFactory(Tokens.Metrics, [Config], { create: createMetrics }),
  useFactory(SignaturePool, [], {
    create: async () =>
      (await import('@heddle/identity-x509/internal/signature-pool/threaded-signature-pool')).createSignaturePool(),
    stop: close,
  }),
  useFactory(AttemptTurnsToken, [], { create: () => new AttemptTurns() }),
  useFactory(Hub, [], { create: () => inProcessHub() }),
  useFactory(NetworkEnvironmentToken, [Config, Clock, Random, Tokens.Logger, Tokens.Metrics, Hub], {
    create(config, clock, random, logger, metrics, hub) {
      const transport = hub.connect({ name: `network ${config.name}`, identity: new Uint8Array(0) }, metrics)
      return { clock, random, logger, metrics, transport, disk: memoryDisk() }
    },
  }),
  useFactory(Plugins, [Config, NetworkEnvironmentToken], { create: loadPlugins }),
  useFactory(PluginContext, [Config, NetworkEnvironmentToken, SignaturePool], {
    create: ({ name, base }, environment, signatures) => ({
      node: name,
      mspId: '',
      identity: new Uint8Array(0),
      // Instruments of the same name must have the same labels here as on the nodes.
      environment: { ...environment, metrics: withLabels(environment.metrics, { node: name }) },
      signatures,
      ...(base === undefined ? {} : { base }),
    }),
  }),
  useFactory(IdentityProvider, [Plugins, PluginContext], {
    create: ({ identity }, context) => identity.create(context),
    stop: close,
  }),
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
