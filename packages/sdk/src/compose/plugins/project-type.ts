import type { ProjectType } from '@heddle/api/chaincode-runtime'
import { listFolder } from '@heddle/api/internal/files/list-folder'

/** The files that identify each type, in order of precedence. A stray package.json is common in other projects. */
const MARKERS: readonly (readonly [ProjectType, RegExp])[] = [
  ['golang', /^go\.mod$/],
  ['java', /^(pom\.xml|build\.gradle(\.kts)?)$/],
  ['node', /^package\.json$/],
  ['golang', /^[^/]+\.go$/],
  // The output of Gradle's installDist has only `lib` and `bin`.
  ['java', /^(lib\/)?[^/]+\.jar$/],
]

/**
 * Detects the language of a chaincode folder.
 *
 * @throws Error that says why the folder is not a chaincode project
 */
export async function projectType(folder: string): Promise<ProjectType> {
  const names = await listFolder(folder).catch((cause: NodeJS.ErrnoException) => {
    throw new Error(`${folder} ${cause.code === 'ENOENT' ? 'does not exist' : `cannot be read: ${cause.message}`}`, { cause })
  })
  for (const name of await listFolder(`${folder}/lib`).catch(() => [])) names.push(`lib/${name}`)
  const found = MARKERS.find(([, marker]) => names.some((name) => marker.test(name)))
  if (found !== undefined) return found[0]
  throw new Error(`${folder} has no package.json, go.mod, Go file, pom.xml, build.gradle or jar`)
}
