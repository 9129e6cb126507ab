import type { Disk, LocalNodes } from '@heddle/api/utilities'

/**
 * Returns a plugin's view of the nodes in its process.
 *
 * @param disk opens the disk that these nodes share
 */
export function localNodes(nodes: () => readonly string[], disk: () => Promise<Disk>): LocalNodes {
  const shared = new Map<string, unknown>()
  return {
    get nodes() {
      return nodes()
    },
    disk,
    shared<T>(name: string, create: () => T): T {
      if (!shared.has(name)) shared.set(name, create())
      return shared.get(name) as T
    },
  }
}
