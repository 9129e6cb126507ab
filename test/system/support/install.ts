import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  globSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'

const DEBIAN_POSTGRES = '/usr/lib/postgresql'
const KUBERNETES_VERSION = '1.34'
const OR_CLUSTER = 'or name a cluster in HEDDLE_TEST_KUBE_CONTEXT'
const LOCK_POLL_INTERVAL_MS = 200
const CONDA_CLIENTS = ['micromamba', 'mamba', 'conda']

/** Reports that a server can be neither found nor installed. Its message is shown to the user. */
class ServerUnavailableError extends Error {}

/** Returns the folder of a CouchDB release, which contains `bin/couchdb` and `etc/default.ini`. */
export function couchDbRelease(): string {
  const release = join(condaPackage('couchdb', '3.3', orServer('HEDDLE_TEST_COUCHDB_URL')), 'lib/couchdb')
  // The Snappy library of conda-forge's build silently damages long runs of one byte. Compaction uses it for document IDs
  // whatever `file_compression` says, and documents then disappear. Without the library, CouchDB stores data uncompressed.
  for (const library of globSync(join(release, 'lib/snappy-*/priv/*.so'))) rmSync(library, { force: true })
  return release
}

/** Returns the path of the proxy Traefik. */
export function traefik(): string {
  return onPath('traefik') ?? join(condaPackage('traefik', '3', 'or put traefik 3 on the PATH'), 'bin/traefik')
}

/** Returns the folder of `initdb` and `postgres`: that of Debian's newest server package, or else conda-forge's. */
export function postgresPrograms(): string {
  const installed = (existsSync(DEBIAN_POSTGRES) ? readdirSync(DEBIAN_POSTGRES) : [])
    .sort((a, b) => Number(b) - Number(a))
    .map((version) => join(DEBIAN_POSTGRES, version, 'bin'))
    .find((folder) => existsSync(join(folder, 'postgres')))
  return installed ?? join(condaPackage('postgresql', '17', orServer('HEDDLE_TEST_POSTGRES_URL')), 'bin')
}

/** Returns the path of Docker Compose, which validates files without an engine. */
export function dockerCompose(): string {
  if (spawnSync('docker-compose', ['version', '--short'], { encoding: 'utf8' }).stdout?.match(/^v?[2-9]\./))
    return 'docker-compose'
  return join(condaPackage('docker-compose', '5', 'or put docker-compose 2 or later on the PATH'), 'bin/docker-compose')
}

/** Returns the path of Helm: the one on the PATH, or else conda-forge's. */
export function helm(): string {
  return onPath('helm') ?? join(condaPackage('kubernetes-helm', '4', 'or put helm on the PATH'), 'bin/helm')
}

/** Returns the path of the kubectl that matches `kubernetesPrograms`. */
export function kubectl(): string {
  return join(condaPackage('kubernetes-client', KUBERNETES_VERSION, OR_CLUSTER), 'bin/kubectl')
}

/** Returns the folders with Kubernetes' servers, etcd and CoreDNS. */
export function kubernetesPrograms(): string[] {
  return Object.entries({ 'kubernetes-server': KUBERNETES_VERSION, etcd: '3.4', coredns: '1.8' }).map(([name, version]) =>
    join(condaPackage(name, version, OR_CLUSTER), 'bin'),
  )
}

/** Returns the path of a release of Node for Linux, from npm's registry. */
export function nodeProgram(version: string): string {
  return join(npmPackage(`node-linux-${process.arch}`, version), 'bin/node')
}

/** Returns the path of the script that starts the registry Verdaccio. */
export function verdaccio(): string {
  return join(npmPackage('verdaccio', '6.10.4'), 'bin/verdaccio')
}

/** Returns the folder with the commands `npm` and `npx` of npm 12. */
export function npm12(): string {
  return join(npmPackage('npm', '12.2.3'), '../.bin')
}

/** Returns the path of pnpm. The package `pnpm` needs an install script to select this program. */
export function pnpm(): string {
  return join(npmPackage(`@pnpm/exe.${process.platform}-${process.arch}`, '12.31.0'), 'pnpm')
}

/** Returns the path of Yarn's script. */
export function yarn(): string {
  return join(npmPackage('@yarnpkg/cli-dist', '4.19.0'), 'bin/yarn.js')
}

/** Returns the path of Bun for Linux. */
export function bun(): string {
  return join(npmPackage(`@oven/bun-linux-${process.arch === 'x64' ? 'x64-baseline' : 'aarch64'}`, '1.4.5'), 'bin/bun')
}

/** Returns the path of Deno for Linux. */
export function deno(): string {
  return join(npmPackage(`@deno/linux-${process.arch}-glibc`, '2.9.10'), 'deno')
}

/** Installs a package from npm's registry unless it is cached, and returns its folder. */
function npmPackage(name: string, version: string): string {
  const folder = cachedInstallation(`${name.replace('/', '-')}-${version}`, (prefix) => {
    const args = ['install', '--prefix', prefix, '--no-save', '--no-audit', '--ignore-scripts', `${name}@${version}`]
    const { status, stderr, error } = spawnSync('npm', args, { encoding: 'utf8' })
    if (status !== 0) throw new ServerUnavailableError(`npm could not install ${name} ${version}\n${error?.message ?? stderr}`)
  })
  return join(folder, 'node_modules', name)
}

function onPath(program: string): string | undefined {
  return process.env.PATH?.split(delimiter)
    .map((folder) => join(folder, program))
    .find(existsSync)
}

const orServer = (variable: string): string => `or set ${variable} to the URL of a running server`

/** Installs packages with apt-get, which needs root. */
export function installDebianPackages(...names: string[]): void {
  process.stderr.write(`installing ${names.join(', ')} with apt-get\n`)
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  const apt = (...args: string[]) =>
    spawnSync('apt-get', ['-qy', '--no-install-recommends', '-o', 'DPkg::Lock::Timeout=300', ...args], { env, encoding: 'utf8' })
  if (apt('install', ...names).status === 0) return
  // A new machine has no package lists.
  apt('update')
  const { status, stderr, error } = apt('install', ...names)
  if (status !== 0) throw new Error(`run \`apt-get install ${names.join(' ')}\` as root\n${error?.message ?? stderr}`)
}

/** Unpacks Debian's packages, without their dependencies, and returns the root of their files. Installing them would start their services. */
export function unpackDebianPackages(...names: string[]): string {
  return cachedInstallation(`debian-${createHash('sha256').update(names.join()).digest('hex').slice(0, 12)}`, (prefix) => {
    process.stderr.write(`unpacking ${names.join(', ')} into ${prefix}\n`)
    mkdirSync(prefix)
    const script = `apt-get -q download "$@" || { apt-get -q update; apt-get -q download "$@"; }
      for file in *.deb; do dpkg -x "$file" .; rm "$file"; done`
    const { status, stderr } = spawnSync('sh', ['-ec', script, 'sh', ...names], { cwd: prefix, encoding: 'utf8' })
    if (status !== 0) throw new ServerUnavailableError(`these tests need apt-get and the packages of Debian 12\n${stderr}`)
  })
}

/** Installs a package from conda-forge unless it is cached, and returns its prefix. */
function condaPackage(name: string, version: string, advice: string): string {
  return cachedInstallation(`${name}-${version}`, (prefix) => installFromConda(prefix, name, version, advice))
}

/** Returns a folder in the cache. Unless it is complete, `install` creates it first. */
export function cachedInstallation(name: string, install: (prefix: string) => void): string {
  const prefix = join(cacheFolder(), name)
  // A prefix cannot be renamed, so a stamp tells a complete installation from an interrupted one.
  const stamp = join(prefix, '.complete')
  installOnce(
    prefix,
    () => existsSync(stamp),
    () => {
      rmSync(prefix, { recursive: true, force: true })
      install(prefix)
      writeFileSync(stamp, '')
    },
  )
  return prefix
}

function installFromConda(prefix: string, name: string, version: string, advice: string): void {
  const client = CONDA_CLIENTS.find((each) => spawnSync(each, ['--version']).status === 0)
  if (client === undefined) throw new ServerUnavailableError(`${name} comes from conda-forge: install micromamba, ${advice}`)
  process.stderr.write(`installing ${name} ${version} from conda-forge into ${prefix}\n`)
  const args = ['create', '-y', '-q', '-p', prefix, '--override-channels', '-c', 'conda-forge', `${name}=${version}`]
  const { status, stdout, stderr } = spawnSync(client, args, { encoding: 'utf8' })
  if (status !== 0)
    throw new ServerUnavailableError(`${client} could not install ${name}; fix that, ${advice}\n${stdout}${stderr}`)
}

/** Installs into a folder unless that is done. It holds a lock, because test files that run in parallel may need the same server. */
export function installOnce(folder: string, isInstalled: () => boolean, install: () => void): void {
  if (isInstalled()) return
  const lock = `${folder}.lock`
  while (!tryLock(lock)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LOCK_POLL_INTERVAL_MS)
  try {
    if (!isInstalled()) install()
  } finally {
    rmSync(lock, { force: true })
  }
}

/** The lock is a symbolic link to its owner's process ID, so it appears together with its content. */
function tryLock(lock: string): boolean {
  try {
    symlinkSync(String(process.pid), lock)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  }
  try {
    process.kill(Number(readlinkSync(lock)), 0)
  } catch (error) {
    // The owner was killed.
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') rmSync(lock, { force: true })
  }
  return false
}

/** The cache is outside the clone because root runs PostgreSQL as another user, which may be unable to enter root's home. */
export function cacheFolder(): string {
  const uid = process.getuid?.() ?? 0
  const folder = join(tmpdir(), `heddle-servers-${uid}`)
  mkdirSync(folder, { recursive: true, mode: 0o755 })
  if (lstatSync(folder).uid !== uid) throw new ServerUnavailableError(`${folder} belongs to another user: remove it`)
  return folder
}
