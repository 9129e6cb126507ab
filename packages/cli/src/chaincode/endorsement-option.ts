import { HeddleError } from '@heddle/api'
import { messageOf } from '@heddle/api/utilities'
import { CommandError } from '../errors.ts'

/** How the SDK's checks name the setting, which they take to be in a network file. */
const SETTING = /^chaincodes\.\S+\.endorsement /gm

/** Returns a handler that rethrows an error, and names the option if the error is about the policy that `--endorsement` gave. */
export function blameEndorsement({ endorsement }: { readonly endorsement?: string }): (error: unknown) => never {
  return (cause) => {
    if (endorsement === undefined || !(cause instanceof HeddleError)) throw cause
    const text = messageOf(cause)
    const message =
      cause.code === 'POLICY_SYNTAX' ? `--endorsement is not a valid policy: ${text}` : text.replace(SETTING, '--endorsement ')
    throw message === text ? cause : new CommandError('COMMAND_BAD_ARGUMENT', message, { reason: cause.code }, { cause })
  }
}
