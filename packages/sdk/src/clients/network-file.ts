import type { GatewaySource } from '@heddle/client'

/**
 * Returns a target for `connect` of `@heddle/client`: the peers of a network file, with the users in its data folder and its identity plugin.
 * `connect` then also throws ConfigError for a malformed file, and CaError for a malformed MSP folder.
 *
 * @param path network.yaml, or its folder
 */
export function networkFile(path: string | URL): GatewaySource {
  return { openGateway: async (options) => (await import('./connect-by-file.ts')).connectByFile(path, options) }
}
