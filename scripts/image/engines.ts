import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import process from 'node:process'
import { installDebianPackages } from '../../test/system/support/install.ts'

/** A program that builds and runs images. */
export interface Engine {
  readonly name: 'docker' | 'buildah'
  /** Returns whether an image is available, after pulling it if necessary. */
  provide(image: string): boolean
  build(context: string, base: string, tag: string): void
  /** Returns the `Config` object of an image. */
  config(image: string): ImageConfig
  /** Runs a shell script in a new container, which has only a loopback interface, and returns its standard output. */
  run(image: string, script: string, user?: string): string
}

interface ImageConfig {
  readonly Entrypoint: readonly string[]
  readonly Cmd: readonly string[]
  readonly Healthcheck: { readonly Test: readonly string[] }
}

/**
 * Runs a program and returns its standard output, unless that is shown.
 *
 * @throws Error if it fails
 */
export function exec(command: string, args: readonly string[], output: 'pipe' | 'show' = 'pipe'): string {
  const { status, stdout, error } = spawnSync(command, args, {
    encoding: 'utf8',
    stdio: ['ignore', output === 'show' ? 2 : 'pipe', 2],
  })
  if (status !== 0) throw new Error(`${command} ${args[0]} failed: ${error?.message ?? `status ${status}`}\n${stdout ?? ''}`)
  return stdout?.trim()
}

const succeeds = (command: string, ...args: string[]): boolean => spawnSync(command, args, { stdio: 'ignore' }).status === 0

const docker: Engine = {
  name: 'docker',
  provide: (image) => succeeds('docker', 'image', 'inspect', image) || succeeds('docker', 'pull', image),
  build: (context, base, tag) => exec('docker', ['build', '--build-arg', `BASE=${base}`, '-t', tag, context], 'show'),
  config: (image) => JSON.parse(exec('docker', ['image', 'inspect', image]))[0].Config,
  run: (image, script, user) =>
    exec('docker', [
      'run',
      '--rm',
      '--network=none',
      ...(user ? [`--user=${user}`] : []),
      '--entrypoint=sh',
      image,
      '-ec',
      script,
    ]),
}

/** Chroot isolation works where no container runtime does, such as inside another container. */
const buildah: Engine = {
  name: 'buildah',
  provide: (image) =>
    succeeds('buildah', 'inspect', '--type=image', image) || succeeds('buildah', 'pull', '--retry=0', qualified(image)),
  // The OCI format has no health check.
  build: (context, base, tag) =>
    exec(
      'buildah',
      ['bud', '--isolation=chroot', '--format=docker', '--pull-never', `--build-arg=BASE=${base}`, '-t', tag, context],
      'show',
    ),
  config: (image) => JSON.parse(exec('buildah', ['inspect', '--type=image', image])).Docker.config,
  run(image, script, user) {
    const container = exec('buildah', ['from', '--pull-never', image])
    try {
      const run = [
        'buildah',
        'run',
        '--isolation=chroot',
        ...(user ? [`--user=${user}`] : []),
        container,
        '--',
        'sh',
        '-ec',
        script,
      ]
      // A user other than root gets the right to create a network namespace from buildah's user namespace.
      const isolated = ['unshare', '--net', 'sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', ...run]
      return process.getuid?.() === 0 ? exec(isolated[0]!, isolated.slice(1)) : exec('buildah', ['unshare', '--', ...isolated])
    } finally {
      exec('buildah', ['rm', container])
    }
  },
}

/** Buildah has no default registry. */
function qualified(image: string): string {
  return image.includes('/') ? image : `docker.io/library/${image}`
}

/** Returns Docker if its engine is running, and otherwise buildah, which root installs if necessary. */
export function findEngine(): Engine {
  if (succeeds('docker', 'info')) return docker
  if (!succeeds('buildah', '--version')) installDebianPackages('buildah', 'crun', 'iproute2')
  return buildah
}

/**
 * Creates a substitute for Node's image, for a machine that reaches Debian's and npm's packages but no image registry: a minimal Debian 12 with
 * this machine's Node, npm and trusted certificates. It needs root and buildah.
 */
export function buildStandIn(folder: string, tag: string): void {
  const npm = process.env.npm_execpath
  if (npm === undefined) throw new Error('run this script with `npm run image`')
  if (!succeeds('debootstrap', '--version')) installDebianPackages('debootstrap')
  rmSync(folder, { recursive: true, force: true })
  exec('debootstrap', ['--variant=minbase', 'bookworm', folder])
  const script = `cd "$1"
    rm -rf var/cache/apt/archives/*.deb
    mkdir -p usr/local/lib/node_modules etc/ssl/certs
    cp "$2" usr/local/bin/node
    cp -rL "$(dirname "$3")/.." usr/local/lib/node_modules/npm
    ln -s ../lib/node_modules/npm/bin/npm-cli.js usr/local/bin/npm
    cp /etc/ssl/certs/ca-certificates.crt etc/ssl/certs
    chroot . useradd -m -u 1000 node
    container=$(buildah from scratch)
    buildah add -q "$container" . /
    buildah config --env PATH=/usr/local/bin:/usr/bin:/bin --env NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt "$container"
    buildah commit -q --rm --format=docker "$container" "$4"`
  exec('sh', ['-ec', script, 'sh', folder, process.execPath, npm, tag])
  rmSync(folder, { recursive: true })
}
