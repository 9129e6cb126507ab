import type { NetworkConfig } from '../config/definition.ts'
import { ConfigError } from '../config/errors.ts'
import { unknownName } from './unknown-name.ts'

/**
 * Checks the `only` option, which names the nodes of this process. @throws NetworkError NETWORK_UNKNOWN_NAME,
 * ConfigError CONFIG_CONTRADICTION
 */
export function checkOnly(
  { nodes, orderers, organizations, authorities, consortium }: NetworkConfig,
  only: readonly string[],
): void {
  const runs = [...orderers.flatMap((each) => each.nodes), ...organizations.flatMap((each) => each.peers)]
  const names = [...runs, ...authorities.map(({ name }) => name)]
  for (const name of only) if (!names.includes(name)) throw unknownName('node', name, names)
  if (nodes.length > 0 || consortium) return
  const message = "nodes in separate processes need addresses; give each node one under 'nodes'"
  throw new ConfigError('CONFIG_CONTRADICTION', message, { problems: [{ path: 'nodes', message }] })
}
