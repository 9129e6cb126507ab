// The CLI installs only what the development of a contract needs. It reaches every other package of Heddle through this module.
import { resolveModule } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'

/**
 * Imports a module of Heddle, or returns undefined if its package is not installed. The project's copy takes precedence over one next
 * to this command, so that the module and the project's own plugins share one copy of Heddle's packages.
 *
 * @param base a URL in the project; default: the working directory
 */
export async function loadIfInstalled<T>(specifier: string, base?: string): Promise<T | undefined> {
  const url = await resolveModule(specifier, base)
    .catch(() => resolveModule(specifier, import.meta.url))
    .catch(() => undefined)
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
