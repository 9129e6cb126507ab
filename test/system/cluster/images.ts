import { createHash } from 'node:crypto'
import { appendFileSync, cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { exec } from '../../../scripts/image/engines.ts'
import { cachedInstallation, cacheFolder } from '../support/install.ts'
import { checkOutRelease, LAST_RELEASE } from '../support/last-release.ts'
import { BASE_IMAGE, importBaseImage } from './base-image.ts'
import { startDockerEngine } from './docker-engine.ts'
import { requireIsolation } from './isolated-host.ts'

const REPOSITORY = resolve(import.meta.dirname, '../../..')
/** Each takes about 300 MB. A run in another checkout may be about to load one that is not the newest. */
const MAX_CACHED_BUILDS = 3

export interface Image {
  readonly reference: string
  /** What `docker save` wrote. It also has the base image. */
  readonly archive: string
}

/** Returns the image of a checkout, with its uncommitted changes. It is built only if a file that the Dockerfile sees has changed. */
export async function currentImage(checkout = REPOSITORY): Promise<Image> {
  const files = contextFiles(checkout)
  const image = await cachedImage(`source-${digest(checkout, files)}`, (context) => {
    for (const file of files) cpSync(join(checkout, file), join(context, file))
  })
  const others = globSync(archiveOf('source-*')).filter((archive) => archive !== image.archive)
  others.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)
  for (const archive of others.slice(MAX_CACHED_BUILDS - 1)) rmSync(archive, { force: true })
  return image
}

/** Returns the image of the last release. Building it needs that commit, which a shallow clone lacks. */
export function previousImage(): Promise<Image> {
  return cachedImage(`${LAST_RELEASE.version}-${LAST_RELEASE.commit.slice(0, 8)}`, checkOutRelease)
}

const archiveOf = (tag: string): string => join(cacheFolder(), `image-${process.versions.node}-${tag}.tar`)

async function cachedImage(tag: string, writeContext: (folder: string) => void): Promise<Image> {
  requireIsolation()
  const image = { reference: `localhost/heddle:${tag}`, archive: archiveOf(tag) }
  if (existsSync(image.archive)) return image
  process.stderr.write(`building ${image.reference}\n`)
  await using engine = await startDockerEngine()
  const context = join(engine.folder, 'context')
  mkdirSync(context)
  writeContext(context)
  addNpmCache(context)
  await importBaseImage(engine)
  await engine.spawn('docker', ['build', `--build-arg=BASE=${BASE_IMAGE}`, '-t', image.reference, context]).output()
  // Docker renames the file once it is complete.
  await engine.docker('save', '-o', image.archive, image.reference, BASE_IMAGE)
  return image
}

/** The engine reaches no registry, so the lockfile's packages are downloaded outside. Only the Dockerfile's first stage gets them. */
function addNpmCache(context: string): void {
  const downloads = cachedInstallation(`npm-${digest(context, ['package-lock.json'])}`, (prefix) => {
    const scratch = `${context}-download`
    cpSync(context, scratch, { recursive: true })
    const options = ['--ignore-scripts', '--include=dev', '--include=optional', '--no-audit', '--loglevel=error']
    exec('setpriv', ['--pdeathsig=KILL', 'npm', 'ci', ...options, `--prefix=${scratch}`, `--cache=${prefix}`])
    // Entries are found by their URLs, so the build must name the same registry.
    appendFileSync(join(prefix, 'npmrc'), `offline=true\ncache=.npm\nregistry=${exec('npm', ['config', 'get', 'registry'])}\n`)
  })
  cpSync(join(downloads, '_cacache'), join(context, '.npm/_cacache'), { recursive: true })
  cpSync(join(downloads, 'npmrc'), join(context, '.npmrc'))
  appendFileSync(join(context, '.dockerignore'), '\n!.npm\n!.npmrc\n')
}

/** Lists the sources below the paths that .dockerignore admits. Docker applies its other rules. */
function contextFiles(checkout: string): string[] {
  const admitted = readFileSync(join(checkout, '.dockerignore'), 'utf8').match(/(?<=^!).+/gm) ?? []
  const paths = ['Dockerfile', '.dockerignore', ...admitted]
  return exec('git', ['-C', checkout, 'ls-files', '-z', '--cached', '--others', '--exclude-standard', ...paths])
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(checkout, file)))
    .sort()
}

function digest(folder: string, files: readonly string[]): string {
  const hash = createHash('sha256')
  for (const file of files) hash.update(`\0${file}\0`).update(readFileSync(join(folder, file)))
  return hash.digest('hex').slice(0, 12)
}
