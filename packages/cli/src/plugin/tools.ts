// What the commands share that run a tool of the user's project on a plugin.

import { existsSync } from 'node:fs'
import { CommandError } from '../errors.ts'

export function badArgument(message: string, cause?: unknown): CommandError {
  return new CommandError('COMMAND_BAD_ARGUMENT', message, {}, { cause })
}

/** A path needs no leading `./` on a command line. */
export function pathOrName(word: string): string {
  return existsSync(word) && !/^[./]/.test(word) ? `./${word}` : word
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

export function integer(name: string, text: string, min: number): number {
  if (!/^\d{1,15}$/.test(text) || Number(text) < min)
    throw badArgument(`${name} must be an integer of at least ${min}, not '${text}'`)
  return Number(text)
}
