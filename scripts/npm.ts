import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { PACKAGES } from '../packages/cli/src/packages/catalog.ts'

export const log = (line: string): void => void process.stderr.write(`heddle: ${line}\n`)

/** Runs npm as one step with progress lines. */
export async function npm(step: string, cwd: string, ...args: string[]): Promise<void> {
  log(step)
  const started = Date.now()
  const timer = setInterval(() => log(`still ${step} (${Math.round((Date.now() - started) / 1000)} s)`), 20_000)
  const script = process.env.npm_execpath
  const [program, ...first] = script === undefined ? ['npm'] : [process.execPath, script]
  try {
    await promisify(execFile)(program!, [...first, ...args, '--loglevel=error'], { cwd })
  } finally {
    clearInterval(timer)
  }
}

/** Writes an archive of every built package into a folder. */
export async function packArchives(destination: string): Promise<void> {
  mkdirSync(destination, { recursive: true })
  const workspaces = Object.keys(PACKAGES).map((name) => `--workspace=${name}`)
  await npm('packing the packages', dirname(import.meta.dirname), 'pack', ...workspaces, '--pack-destination', destination)
}
