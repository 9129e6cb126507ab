import type { PluginContext } from '@heddle/api'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import type { NetworkPlugins } from '@heddle/core/internal/compose/plugins/network-plugins'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { ChaincodePlugins } from '@heddle/core/internal/lifecycle/running/chaincode-runtimes'
import { loadPlugin } from './builtin-plugins.ts'
import { indexesOf } from './chaincode-indexes.ts'
import { mainModuleOf, sourceOf } from './chaincode-source.ts'

/** The warnings that each network has printed about its chaincodes. */
const WARNED = new WeakMap<NetworkPlugins, Set<string>>()

/** Connects a peer's chaincode loader to the plugins that the configuration names. */
export function chaincodePlugins(
  { base, externalChaincode, processChaincode, allowedChaincode, debug }: NetworkConfig,
  plugins: NetworkPlugins,
  context: PluginContext,
): ChaincodePlugins {
  return {
    capabilities: plugins.chaincodeRuntime.capabilities,
    allowed: allowedChaincode,
    external: externalChaincode ?? { use: DEFAULTS['externalChaincode.use'].value, options: {} },
    processes: processChaincode,
    async find(reference) {
      const plugin = await loadPlugin('chaincodeRuntime', reference, base)
      return { capabilities: plugin.capabilities, create: () => plugin.create(context) }
    },
    sourceOf: (chaincode) => sourceOf(chaincode, context.node, base),
    indexesOf: (chaincode) => indexesOf(chaincode, base),
    mainModuleOf,
    loadCopy: async (...parameters) =>
      (await import('@heddle/chaincode-node/internal/debug/module-copy')).loadCopy(...parameters),
    async load(runtime, name, source) {
      const load = (code: ChaincodeSource) => pluginStep(runtime, context, () => runtime.load(name, code))
      const determinism = debug.determinism && runtime.name === 'inline'
      if (!debug.traces && !determinism) return load(source)
      const { DebuggedChaincode } = await import('@heddle/chaincode-node/internal/debug/debugged-chaincode')
      const warned = WARNED.get(plugins) ?? WARNED.set(plugins, new Set()).get(plugins)!
      return new DebuggedChaincode(await load(source), { ...debug, determinism, source, warned, load })
    },
  }
}
