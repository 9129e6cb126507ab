// What the commands share that run a tool of the user's project on a plugin.

import { existsSync } from 'node:fs'
import { resolveModule } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { quoted } from '../output.ts'
import { heddlePackages } from './heddle-packages.ts'

export function badArgument(message: string, cause?: unknown): CommandError {
  return new CommandError('COMMAND_BAD_ARGUMENT', message, {}, { cause })
}

/** A path needs no leading `./` on a command line. */
export function pathOrName(word: string): string {
  return existsSync(word) && !/^[./]/.test(word) ? `./${word}` : word
}

/**
 * Loads a development tool from the plugin's project, so that the two share one copy of Heddle's packages.
 *
 * @param base the URL of the plugin; default: the working directory
 */
export async function loadTool<T>(specifier: string, base: string | undefined): Promise<T> {
  const url = await resolveModule(specifier, base).catch((cause: unknown) => {
    const name = specifier.split('/', 2).join('/')
    const packages = Object.entries(heddlePackages(['@heddle/sdk', name], '.'))
    const install = `npm install --save-dev ${packages.map((each) => quoted(each.join('@'))).join(' ')}`
    throw new CommandError('COMMAND_NO_TESTKIT', `this command needs ${name}; run: ${install}`, {}, { cause })
  })
  return import(url)
}

export function jsonObject(name: string, text: string): Record<string, unknown> {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw badArgument(`${name} is not valid JSON: ${(cause as Error).message}`, cause)
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw badArgument(`${name} must be a JSON object`)
  return value as Record<string, unknown>
}
