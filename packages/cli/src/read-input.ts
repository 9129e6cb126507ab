import { readFileSync } from 'node:fs'
import { decodePem, decodeText, messageOf } from '@heddle/api/utilities'
import { CommandError } from './errors.ts'

/** Each of these reads a file named by the user, and throws CommandError COMMAND_BAD_ARGUMENT. */
export const readInput = (path: string): Buffer => read(path, (bytes) => bytes)
export const readTextInput = (path: string): string => read(path, decodeText)
export const readPemInput = (path: string): string => read(path, decodePem)

function read<T>(path: string, decode: (bytes: Buffer) => T): T {
  try {
    return decode(readFileSync(path))
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${path} cannot be read: ${messageOf(cause)}`, { path }, { cause })
  }
}
