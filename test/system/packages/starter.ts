import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'

/** OpenTelemetry's SDK and exporters, which the command brings, are 13 of them. */
const MAX_PACKAGES = 137
const HEAVY_LIBRARY = /kafka|libp2p|^pg(-|$)/

/** What npm and pnpm print about an install script that has failed, has not run for lack of a decision, or is decided needlessly. */
export const SCRIPT_WARNING = /(install|allow|build)[- ]scripts|approve-builds|gyp ERR|matched no dependency/i

/** Prints the folder of each installed package. */
export const LIST = { npm: 'npm ls --all --parseable', pnpm: 'pnpm ls --depth Infinity --parseable' }

/** Checks the output of {@link LIST} in a new project. */
export function expectSmallInstallation(list: string): void {
  const names = [...new Set(list.trim().split('\n'))].map((path) => path.split('node_modules/').at(-1)!)
  // This library is several levels down, so the list is complete.
  expect(names).toContain('abstract-level')
  expect(names.filter((name) => HEAVY_LIBRARY.test(name))).toEqual([])
  expect(names.length).toBeLessThanOrEqual(MAX_PACKAGES)
}

/** Starts the network in the background on free ports, waits until it is ready or has ended, and prints its output. */
export const DEV = `rm -f "$PWD.log"; npx heddle dev --any-ports > "$PWD.log" &
until grep -qs '^ready' "$PWD.log"; do kill -0 $!; sleep 0.2; done; cat "$PWD.log"`

/** Returns the commands in a project's README as one script. */
export function readmeScript(project: string): string {
  const blocks = [...readFileSync(join(project, 'README.md'), 'utf8').matchAll(/^```sh\n([^`]*)```$/gm)]
  return blocks.map(([, commands]) => commands!.replace(/^npx heddle dev .*/m, () => DEV)).join('')
}
