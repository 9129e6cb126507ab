import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
// This module must link against any version of the other packages, so it uses nothing internal.
import { errorFamily } from '@heddle/api'

/** The installed packages cannot work together. */
class InstallError extends errorFamily('InstallError', {
  INSTALL_MIXED_VERSIONS: {
    duty: 'fix-config',
    meaning:
      'The SDK and the seven packages that it is made of do not have the same version. The message lists those that differ. Install one version of all of them.',
  },
}) {}

const API = '@heddle/api'
/** With the API, these are the packages whose internal modules the SDK imports. They import those of the API. */
const PARTS = ['client', 'core', 'consensus-kit', 'storage', 'identity-x509', 'chaincode-node'].map((name) => `@heddle/${name}`)

interface InstalledPackage {
  readonly name: string
  readonly version: string
  /** The path of its package.json. */
  readonly path: string
}

/** Finds a package.json as the file `from` would import it. A bundle has none. */
function find(manifest: string, from: string): InstalledPackage | undefined {
  try {
    const path = createRequire(from).resolve(manifest)
    const { name, version } = JSON.parse(readFileSync(path, 'utf8')) as InstalledPackage
    return { name, version, path }
  } catch {
    return undefined
  }
}

/**
 * Checks that the SDK, the seven packages that it imports, and the API that each of them imports have one version. Other copies, such
 * as the API that a plugin brings, are not looked at.
 *
 * @throws InstallError INSTALL_MIXED_VERSIONS
 */
export function checkVersions(): void {
  const sdk = find('../package.json', import.meta.url)
  // Next to a bundle, that file belongs to the application.
  if (sdk?.name !== '@heddle/sdk') return
  const parts = PARTS.flatMap((name) => find(`${name}/package.json`, sdk.path) ?? [])
  const apis = [sdk, ...parts].flatMap(({ path }) => find(`${API}/package.json`, path) ?? [])
  const others = [...new Map([...apis, ...parts].map((each) => [each.path, each])).values()].filter(
    ({ version }) => version !== sdk.version,
  )
  if (others.length === 0) return
  const list = others.map(({ name, version, path }) => `  ${name} is ${version} (${path})\n`).join('')
  throw new InstallError(
    'INSTALL_MIXED_VERSIONS',
    `@heddle/sdk is ${sdk.version} and needs the same version of the packages that it is made of, but:\n${list}` +
      'Give all @heddle packages in package.json the same version, remove any overrides of them, and run `npm install`.',
    { expected: sdk.version, found: others },
  )
}
