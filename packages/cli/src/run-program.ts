import { type Command, CommanderError } from 'commander'
import { Exit, statusOf } from './exit.ts'
import { type HintInput, hintOf } from './hints.ts'
import type { Output } from './output.ts'

/** Runs a command line, reports its failure, and returns the exit status. The program must have `exitOverride`. */
export async function runProgram(program: Command, args: readonly string[], output: Output): Promise<number> {
  // Arguments after `--` are for the chaincode.
  const end = args.indexOf('--')
  const json = args.slice(0, end === -1 ? args.length : end).includes('--json')
  try {
    await program.parseAsync(args, { from: 'user' })
    return Exit.OK
  } catch (error) {
    if (!(error instanceof CommanderError)) return failure(await fileError(error), json, output)
    if (error.exitCode === 0) return Exit.OK
    if (json) failure(await usageError(error), json, output)
    return Exit.USAGE
  }
}

/** Converts a usage error for JSON output. Commander has already printed it with the help text. */
async function usageError({ code, message }: CommanderError): Promise<Error> {
  const { CommandError } = await import('./errors.ts')
  const why = code === 'commander.help' ? 'a command is missing: --help lists them' : message.replace(/^error: /, '')
  return new CommandError('COMMAND_BAD_ARGUMENT', why)
}

/** Converts a file system error, so that it is not reported as a bug. */
async function fileError(error: unknown): Promise<unknown> {
  const { code = '', syscall, message } = (error ?? {}) as Partial<NodeJS.ErrnoException>
  if (isHeddleError(error) || syscall === undefined || !FILE_ERROR_CODES.has(code)) return error
  const { CommandError } = await import('./errors.ts')
  return new CommandError('COMMAND_FILE_FAILED', message!, { system: code }, { cause: error })
}

const FILE_ERROR_CODES: ReadonlySet<string> = new Set(
  'EACCES EPERM EROFS ENOSPC EDQUOT EFBIG EIO EMFILE ENOENT ENOTDIR EISDIR ENAMETOOLONG ELOOP'.split(' '),
)

interface ErrorLike extends HintInput {
  readonly message: string
  toJSON(): object
}

function failure(error: unknown, json: boolean, output: Output): number {
  if (!isHeddleError(error)) {
    const { message, stack } = error instanceof Error ? error : new Error(String(error))
    if (json) output.json({ error: { code: 'UNEXPECTED', message } })
    output.log(`UNEXPECTED\n${stack ?? message}\nthis is a bug in heddle; please report it with the lines above`)
    return Exit.FAILED
  }
  const hint = hintOf(error)
  if (json) output.json({ error: { ...error.toJSON(), ...(hint === undefined ? {} : { hint }) } })
  else output.log(`${error.code}\n${error.message}${hint === undefined ? '' : `\nhint: ${hint}`}`)
  return statusOf(error)
}

/** Recognizes a Heddle error by its shape. This works for any copy of `@heddle/api` and avoids loading it just to print help. */
function isHeddleError(error: unknown): error is ErrorLike {
  const candidate = error as Partial<ErrorLike> | null | undefined
  return typeof candidate?.code === 'string' && typeof candidate.duty === 'string' && typeof candidate.toJSON === 'function'
}
