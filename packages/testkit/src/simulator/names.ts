import { HeddleError } from '@heddle/api/utilities'

/** The channel of every simulation. */
export const CHANNEL = 'simulation'

/** Returns an error's code, or its name if it has no code. */
export function errorName(error: unknown): string {
  return error instanceof HeddleError ? (error as { code: string }).code : String((error as Error | undefined)?.name ?? error)
}
