// The CLI installs only what the development of a contract needs. It reaches every other package of Heddle through this module.
import { pathToFileURL } from 'node:url'
import { resolveModule } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'

/** Returns the `base` of a command that runs the project in the working directory. */
export const workingDirectory = (): string => pathToFileURL('./').href

/**
 * Imports a module of Heddle, or returns undefined if its package is not installed.
 *
 * @param base a URL in a project whose code the command runs anyway. That project's copy takes precedence, so that the module and the
 * project's plugins share one copy of Heddle's packages. By default, only the copy next to this command is used, because the working
 * directory may be a ledger that another organization has supplied.
 */
export async function loadIfInstalled<T>(specifier: string, base?: string): Promise<T | undefined> {
  const besideCommand = async () => import.meta.resolve(specifier)
  const found = base === undefined ? besideCommand() : resolveModule(specifier, base).catch(besideCommand)
  const url = await found.catch(() => undefined)
  return url === undefined ? undefined : import(url)
}

/**
 * Like {@link loadIfInstalled}, for a module without which the command cannot run.
 *
 * @throws CommandError COMMAND_PACKAGE_MISSING
 */
export async function loadPackage<T>(specifier: string, base?: string): Promise<T> {
  const module = await loadIfInstalled<T>(specifier, base)
  if (module !== undefined) return module
  const name = specifier.split('/')[1]
  const message = `this command needs @heddle/${name}, which is not installed; run \`npx heddle add ${name}\``
  throw new CommandError('COMMAND_PACKAGE_MISSING', message, { specifier })
}
