import { basename } from 'node:path'
import type { Clock, Logger } from '@heddle/api/utilities'
import { Child, type OsUser } from '@heddle/chaincode-node'
import type { BuildContext, Builder, Project } from './builder.ts'
import { buildEnvironment } from './environment.ts'
import { MAX_TOOL_OUTPUT_CHARS } from './limits.ts'
import { allowsUnconfined, type ProcessOptions } from './options.ts'

export interface BuildDeps {
  /** The separate user and its home folder, which holds the caches of the build tools. */
  readonly account: { readonly user: OsUser; readonly home: string } | undefined
  readonly clock: Clock
  readonly logger: Logger
  /** Aborts the build. */
  readonly signal: AbortSignal
}

/** @throws Error unless the operator allows unconfined code */
export function requireUnconfined(options: ProcessOptions, step: string): void {
  if (allowsUnconfined(options)) return
  throw new Error(
    `${step} runs unconfined and could read the peer's keys. If you trust the code, set processChaincode.options.unconfined to true in the peer's configuration, preferably with a separate OS user`,
  )
}

/**
 * Runs a builder within the build timeout.
 *
 * @throws Error with the cause and the tool's output
 */
export async function runBuild(builder: Builder, project: Project, { account, clock, logger, signal }: BuildDeps): Promise<void> {
  const { name, folder, options } = project
  const timeout = new AbortController()
  const timer = clock.setTimer(options.buildTimeout, () =>
    timeout.abort(new Error(`the build exceeded ${options.buildTimeout} ms (processChaincode.options.buildTimeout)`)),
  )
  const environment = buildEnvironment(options, account?.home)

  const run: BuildContext['run'] = async (command, args, { cwd = folder, env, onLine, signal: own } = {}) => {
    const aborted = AbortSignal.any([signal, timeout.signal, ...(own ? [own] : [])])
    aborted.throwIfAborted()
    let output = ''
    const child = new Child({
      ...{ command, args, cwd, user: account?.user, env: { ...environment, ...env } },
      onLine(line, stream) {
        logger.debug({ chaincode: name, line }, 'build output')
        onLine?.(line)
        if (stream === 'stdout' && output.length < MAX_TOOL_OUTPUT_CHARS) output += `${line}\n`
      },
    })
    const kill = (): void => child.kill()
    aborted.addEventListener('abort', kill)
    const { isSuccess, description } = await child.exited
    aborted.removeEventListener('abort', kill)
    if (isSuccess) return output
    throw new Error(
      child.withOutput(
        aborted.aborted ? (aborted.reason as Error).message : `the build failed, because ${basename(command)} ${description}`,
      ),
    )
  }

  logger.info({ chaincode: name, type: builder.type, folder }, 'building chaincode')
  try {
    await builder.build({ ...project, run, requireUnconfined: (step) => requireUnconfined(options, step) })
  } finally {
    timer.cancel()
  }
}
