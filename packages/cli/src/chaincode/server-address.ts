import { plainTextProblem } from '@heddle/api/utilities'
import { parseAddress } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'

/**
 * Checks that a chaincode server that an option names may be reached in plain text.
 *
 * @param tls false after `--no-tls`
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function plainTextServer(
  option: string,
  address: string,
  tls: boolean | undefined,
  remedy = 'use a tunnel to a loopback address',
): { readonly address: string; readonly tls: false } {
  const problem = plainTextProblem(parseAddress(address).host, tls === false ? false : undefined, remedy, '--no-tls')
  if (problem !== undefined) throw new CommandError('COMMAND_BAD_ARGUMENT', `${option}: ${problem}`)
  return { address, tls: false }
}
