import { DEFAULTS } from '../../config/defaults.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { ChaincodePlugins } from '../../node/peer/chaincode/chaincode-runtimes.ts'
import type { ChaincodeSource } from '../../ports/chaincode.ts'
import type { PluginContext } from '../../ports/plugin.ts'
import { loadPlugin } from './builtin-plugins.ts'
import { indexesOf } from './chaincode-indexes.ts'
import { mainModuleOf, sourceOf } from './chaincode-source.ts'
import type { NetworkPlugins } from './network-plugins.ts'
import { pluginStep } from './plugin-step.ts'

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
    loadCopy: async (...parameters) => (await import('../../shim/debug/module-copy.ts')).loadCopy(...parameters),
    async load(runtime, name, source) {
      const load = (code: ChaincodeSource) => pluginStep(runtime, context, () => runtime.load(name, code))
      const determinism = debug.determinism && runtime.name === 'inline'
      if (!debug.traces && !determinism) return load(source)
      const { DebuggedChaincode } = await import('../../shim/debug/debugged-chaincode.ts')
      return new DebuggedChaincode(await load(source), { ...debug, determinism, source, load })
    },
  }
}
