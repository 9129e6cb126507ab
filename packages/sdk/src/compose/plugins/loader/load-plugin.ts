import { PLUGIN_API, type Plugin, type PluginKind } from '@heddle/api'
import { checkShape, pathText } from '@heddle/api/internal/config/check-shape'
import { missingMethod } from '@heddle/api/internal/ports/descriptors/descriptor'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { Consenter } from '@heddle/api/ordering-service'
import { pluginBrand } from '@heddle/api/utilities'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import { attributeFaults, type HostedContext, RETRIER } from '@heddle/core/internal/compose/plugins/plugin-faults'
import { PLUGIN_KINDS } from '@heddle/core/internal/compose/plugins/plugin-kinds'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { PluginReference } from '@heddle/core/internal/config/definition'
import { findPlugin, type PluginCatalog } from './find-plugin.ts'
import { checkOptions, effectiveOptions } from './plugin-options.ts'

/**
 * Finds a plugin and checks its shape, kind, API version and options before any of its functions runs.
 *
 * @param base the URL against which names are resolved; default: the working directory
 * @throws PluginError
 */
export async function loadFromCatalog<K extends PluginKind>(
  catalog: PluginCatalog,
  kind: K,
  reference: PluginReference<K>,
  base?: string,
): Promise<LoadedPlugin<K>> {
  const { use } = reference
  const value: unknown = typeof use === 'string' ? await findPlugin(catalog, kind, use, base) : use
  const isBuiltin = typeof use === 'string' && Object.hasOwn(catalog.builtins, use)
  const label = typeof use === 'string' ? `'${use}'` : `the ${kind} plugin`
  const plugin = checkMetadata(kind, value, label)
  const options = effectiveOptions(plugin, reference.options)
  await checkOptions(plugin, options, reference.options)
  const wrapped = plugin.wraps && (await loadFromCatalog(catalog, kind, plugin.wraps(options as never), base))
  return {
    name: plugin.name,
    kind,
    capabilities: (wrapped ?? plugin).capabilities,
    options,
    plugin,
    nodeFolders: () => [...(plugin.nodeFolders?.(options as never) ?? []), ...(wrapped?.nodeFolders() ?? [])],
    check(context) {
      wrapped?.check(context)
      plugin.check?.(context, options as never)
    },
    async create(context) {
      const inner = await wrapped?.create(context)
      const product = await pluginStep(plugin, context, async () => {
        plugin.check?.(context, options as never)
        const created = await plugin.create(context, options as never, inner)
        // A plugin in plain JavaScript may lack a method.
        const missing = missingMethod(PLUGIN_KINDS[kind].product, created)
        if (missing !== undefined) throw new Error(`the created object has no function '${missing}'`)
        return created
      })
      if (kind === 'ordering') checkFaultModel(plugin as Plugin<'ordering', never>, product as Consenter)
      return isBuiltin ? product : attributeFaults(product, kind, plugin.name, context.node, (context as HostedContext)[RETRIER])
    },
  }
}

/** @throws PluginError PLUGIN_NOT_SUITED if the consenter cannot order under the fault model that its plugin declares */
function checkFaultModel({ name, capabilities: { faultModel } }: Plugin<'ordering', never>, consenter: Consenter): void {
  const { faultModels = ['none', 'crash'] } = consenter
  if (faultModels.includes(faultModel)) return
  const served = faultModels.map((each) => `'${each}'`).join(' or ')
  const engine =
    faultModel === 'byzantine'
      ? "orderingFromQuorum from '@heddle/consensus-kit/quorum', which collects the signatures that each block needs. A consenter that collects them itself sets `faultModels: ['byzantine']`"
      : "orderingFromLeader or orderingFromLog from '@heddle/consensus-kit'"
  const message = `${name} declares the fault model '${faultModel}', but its consenter serves only ${served}; declare that, or build the plugin on ${engine}`
  throw new PluginError('PLUGIN_NOT_SUITED', message, { plugin: name, faultModel, faultModels })
}

function checkMetadata<K extends PluginKind>(kind: K, value: unknown, label: string): Plugin<K, never> {
  const invalid = (reason: string) => new PluginError('PLUGIN_INVALID', `${label} ${reason}`, { kind })
  const isPlugin = typeof value === 'function' ? 'provides' in value : typeof value === 'object' && value !== null
  if (!isPlugin) throw invalid('has no plugin as its default export; write `export default definePlugin({ ... })`')
  // The brand is checked first: it reveals the API version of a plugin that was defined with another copy of this
  // package.
  const brand = pluginBrand(value)
  const { name, provides, api, capabilities, create, options } = value as Partial<Plugin<K, never>>
  if ((brand !== undefined && brand !== PLUGIN_API) || (typeof api === 'number' && api !== PLUGIN_API)) {
    const found = brand !== undefined && brand !== PLUGIN_API ? brand : api
    throw new PluginError(
      'PLUGIN_WRONG_API',
      `${label} was built for version ${found} of the plugin interface, this is version ${PLUGIN_API}: it may be using a second copy of @heddle/api`,
      { kind, found, wanted: PLUGIN_API },
    )
  }
  if (typeof name !== 'string' || name === '') throw invalid("has no 'name'")
  if (typeof provides !== 'string')
    throw invalid("is not a plugin, because it does not declare what it 'provides'; create it with definePlugin")
  if (api !== PLUGIN_API) throw invalid(`has no 'api' version (a number; now ${PLUGIN_API})`)
  if (provides !== kind)
    throw new PluginError(
      'PLUGIN_WRONG_KIND',
      `${label} provides '${provides}', but '${kind}' is required; select it under the key for its own kind`,
      { kind, provides },
    )
  if (typeof capabilities !== 'object' || capabilities === null) throw invalid("declares no 'capabilities'")
  const declared = PLUGIN_KINDS[kind].capabilities
  const [problem] = checkShape({ type: 'object', required: Object.keys(declared), properties: declared }, capabilities)
  if (problem !== undefined)
    throw invalid(`declares wrong capabilities: ${pathText(['capabilities', ...problem.path])} ${problem.message}`)
  if (typeof create !== 'function') throw invalid("has no function 'create'")
  if (options !== undefined && (typeof options !== 'object' || options === null))
    throw invalid("has 'options' that are not a JSON Schema")
  return value as Plugin<K, never>
}
