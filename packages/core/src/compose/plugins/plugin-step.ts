import type { PluginContext } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import { messageOf } from '@heddle/api/utilities'
import { warnIfSlow } from '../../concurrency/warn-if-slow.ts'

/**
 * Runs plugin code during a node's start. An untyped error is a bug in the plugin, and is reported with its name.
 *
 * @throws PluginError PLUGIN_CREATE_FAILED; Heddle errors pass through unchanged
 */
export async function pluginStep<T>(
  plugin: { readonly name: string },
  { node, environment }: Pick<PluginContext, 'node' | 'environment'>,
  step: () => T | PromiseLike<T>,
): Promise<T> {
  try {
    return await warnIfSlow(environment, `plugin ${plugin.name}`, step())
  } catch (cause) {
    // The message already names the method.
    if (cause instanceof PluginError && cause.code === 'PLUGIN_FAILED')
      throw new PluginError('PLUGIN_CREATE_FAILED', cause.message, cause.data, { cause: cause.cause })
    if (cause instanceof HeddleError) throw cause
    const message = `plugin ${plugin.name} failed at ${node}: ${messageOf(cause)}`
    throw new PluginError('PLUGIN_CREATE_FAILED', message, { plugin: plugin.name }, { cause })
  }
}
