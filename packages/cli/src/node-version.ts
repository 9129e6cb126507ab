import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'

export const UNSUPPORTED_NODE: string = `this is Node ${process.versions.node}: install Node 22.22 or later, or 24.6 or later`

/** Returns whether a Node version satisfies this package's `engines`. */
export function isSupportedVersion(version: string): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return (major === 22 && minor >= 22) || (major === 24 && minor >= 6) || major > 24
}

/** Returns the path of a Node binary installed next to this package, as this repository's lockfile does, if there is one. */
export function installedNode(from: string = dirname(fileURLToPath(import.meta.url))): string | undefined {
  const system = process.platform === 'win32' ? 'win' : process.platform
  const file = join(`node-${system}-${process.arch}`, 'bin', process.platform === 'win32' ? 'node.exe' : 'node')
  for (let folder = from; dirname(folder) !== folder; folder = dirname(folder)) {
    const path = join(folder, 'node_modules', file)
    if (existsSync(path)) return path
  }
  return undefined
}

/** Runs the command under another Node binary, forwarding stdio and signals, and returns its exit status. */
export function reexecute(node: string, args: readonly string[]): Promise<number> {
  const child = spawn(node, args, { stdio: 'inherit' })
  // The child decides how to exit. It receives Ctrl-C twice, directly and from here, and treats both as one.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal))
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('exit', (status, signal) => resolve(status ?? (signal === 'SIGINT' ? 130 : 1)))
  })
}
