// Runs the services of a Compose file without a container engine. Each gets network and mount namespaces with the file's networks, names,
// mounts, user and environment. The machine's own programs and this repository take the place of the images.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdirSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { dirname, join, resolve } from 'node:path'
import process from 'node:process'
import { eventually } from '../support/eventually.ts'
import { Processes } from '../support/processes.ts'
import { imageOf } from './compose-images.ts'

/** A service as `docker-compose config --format json` prints it. */
interface ComposeService {
  readonly image: string
  readonly command?: readonly string[] | null
  readonly user?: string
  readonly working_dir?: string
  readonly read_only?: boolean
  readonly environment?: Readonly<Record<string, string | null>>
  readonly tmpfs?: readonly string[]
  readonly volumes: readonly {
    readonly type: string
    readonly source: string
    readonly target: string
    readonly read_only?: boolean
  }[]
  readonly ports?: readonly { readonly host_ip?: string; readonly published: string; readonly target: number }[]
  readonly extra_hosts?: readonly string[]
  readonly networks: Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>
  readonly healthcheck?: { readonly test?: readonly string[] }
}

export type ComposeServices = Readonly<Record<string, ComposeService>>

const REPOSITORY = resolve(import.meta.dirname, '../../..')
const SYSTEM_FOLDERS = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc']
const quoted = (...words: readonly string[]): string => words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ')

let subnets = 0
let hosts = 0

/** A running Compose project. The process must have its own network, mount and PID namespaces, and plays the Docker host. */
export class ComposeStack {
  private readonly services: ComposeServices
  private readonly folder: string
  private readonly publicNames: readonly string[]
  /** The first three bytes of each network's addresses. */
  private readonly subnets = new Map<string, string>()
  private readonly namespaces = new Map<string, string>()
  readonly processes: Processes
  private readonly proxies: Server[] = []

  /** @param publicNames the names that DNS resolves to the Docker host */
  constructor(services: ComposeServices, folder: string, publicNames: readonly string[] = []) {
    this.services = services
    this.folder = folder
    mkdirSync(folder, { recursive: true })
    this.processes = new Processes(folder)
    this.publicNames = publicNames
    const commands: string[] = []
    for (const [name, { networks }] of Object.entries(services)) {
      const namespace = `host${++hosts}`
      this.namespaces.set(name, namespace)
      commands.push(`ip netns add ${namespace}`, `ip -n ${namespace} link set lo up`)
      for (const [index, network] of Object.keys(networks).entries()) {
        if (!this.subnets.has(network)) {
          const subnet = `10.0.${++subnets}`
          this.subnets.set(network, subnet)
          commands.push(`ip link add b${subnet} up type bridge`, `ip address add ${subnet}.1/24 dev b${subnet}`)
        }
        commands.push(
          `ip link add ${namespace}-${index} up master b${this.subnets.get(network)} type veth peer name eth${index} netns ${namespace}`,
          `ip -n ${namespace} address add ${this.address(name, network)}/24 dev eth${index}`,
          `ip -n ${namespace} link set eth${index} up`,
        )
      }
    }
    execFileSync('sh', ['-ec', commands.join('\n')])
  }

  /** Publishes the ports and starts all services in the order of their dependencies. Resolves when each is healthy or has finished. */
  async up(): Promise<void> {
    for (const [name, { ports = [] }] of Object.entries(this.services))
      for (const { host_ip: host = '0.0.0.0', published, target } of ports) {
        const proxy = createServer((client) => {
          const upstream = connect(target, this.address(name, 'default'))
          for (const socket of [client, upstream]) socket.on('error', () => [client, upstream].map((each) => each.destroy()))
          client.pipe(upstream).pipe(client)
        })
        this.proxies.push(proxy)
        await once(proxy.listen(Number(published), host), 'listening')
      }
    const started = new Map<string, Promise<void>>()
    const start = (name: string): Promise<void> => {
      const dependencies = () => Object.keys(this.services[name]!.depends_on ?? {}).map(start)
      if (!started.has(name))
        started.set(
          name,
          Promise.all(dependencies()).then(() => this.start(name)),
        )
      return started.get(name)!
    }
    await Promise.all(Object.keys(this.services).map(start))
  }

  /** Starts a service in a new container, and waits until its health check passes or, for a one-time task, until it succeeds. */
  async start(name: string): Promise<void> {
    const service = this.services[name]!
    const { command, readyLine } = imageOf(service)
    if (readyLine === undefined) return void (await this.exec(name, ...command))
    await this.processes.serve(name, this.inContainer(name, command), {}, readyLine)
    const test = service.healthcheck?.test
    if (test !== undefined) await eventually(`${name} is healthy`, () => this.exec(name, ...test.slice(1)))
  }

  /** Runs a command with a service's network, mounts and user, and returns its output. */
  exec(name: string, ...command: string[]): Promise<string> {
    return this.processes.run(this.inContainer(name, command))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.proxies) proxy.close()
    await Promise.all([...this.processes.servers.values()].map((child) => child.stop('SIGINT', 1000)))
  }

  private address(name: string, network: string): string {
    return `${this.subnets.get(network)}.${Object.keys(this.services).indexOf(name) + 2}`
  }

  /** Returns what Docker's DNS and `extra_hosts` give to a service. */
  private hostsFile(name: string): string {
    const { networks, extra_hosts: extra = [] } = this.services[name]!
    const entries = new Map<string, string>()
    const gateway = `${this.subnets.get('default')}.1`
    for (const host of this.publicNames) entries.set(host, gateway)
    for (const [other, service] of Object.entries(this.services))
      for (const network of Object.keys(networks).filter((each) => each in service.networks))
        for (const alias of [other, ...(service.networks[network]?.aliases ?? [])])
          entries.set(alias, this.address(other, network))
    for (const entry of extra) entries.set(entry.replace(/[:=]host-gateway$/, ''), gateway)
    return `127.0.0.1 localhost\n${[...entries].map(([host, address]) => `${address} ${host}\n`).join('')}`
  }

  private inContainer(name: string, command: readonly string[]): string[] {
    const service = this.services[name]!
    const image = imageOf(service)
    const [uid, gid] = (service.user ?? '65534:65534').split(':').map(Number) as [number, number]
    const own = (path: string): string => {
      mkdirSync(join(this.folder, path), { recursive: true })
      chownSync(join(this.folder, path), uid, gid)
      return join(this.folder, path)
    }
    const root = own(join(name, 'root'))
    const hostsFile = join(root, '../hosts')
    writeFileSync(hostsFile, this.hostsFile(name))
    const bind = (source: string, target: string, isReadOnly: boolean): [string, string] => {
      const at = quoted(root + target)
      const create = statSync(source).isDirectory()
        ? `mkdir -p ${at}`
        : `mkdir -p ${quoted(dirname(root + target))}; test -e ${at} || : >${at}`
      return [target, `${create}; mount --bind ${isReadOnly ? '-o ro ' : ''}${quoted(source)} ${at}`]
    }
    const mounts: [target: string, script: string][] = [
      ...[...SYSTEM_FOLDERS, ...image.folders].flatMap((path) =>
        statSync(path, { throwIfNoEntry: false }) ? [bind(path, path, true)] : [],
      ),
      ...['/proc', '/dev'].map((path) => bind(path, path, false)),
      ...['packages', 'node_modules'].map((path) => bind(join(REPOSITORY, path), `/opt/heddle/${path}`, true)),
      bind(process.execPath, '/opt/bin/node', true),
      bind(hostsFile, '/etc/hosts', true),
      bind(own(`../compiled-${uid}`), '/compiled', false),
      ...(service.tmpfs ?? ['/tmp:mode=1777']).map((entry): [string, string] => {
        const [target, options] = entry.split(':') as [string, string]
        return [target, `mkdir -p ${quoted(root + target)}; mount -t tmpfs -o ${options} tmpfs ${quoted(root + target)}`]
      }),
      ...service.volumes.map(({ type, source, target, read_only }) =>
        bind(type === 'bind' ? source : own(`volumes/${source}`), target, read_only === true),
      ),
    ]
    const variables = Object.entries(service.environment ?? {}).flatMap(([key, value]) =>
      value === null ? [] : `${key}=${value}`,
    )
    const environment = [
      `--chdir=${service.working_dir ?? '/'}`,
      `PATH=${[...image.path, '/opt/bin:/usr/bin:/bin'].join(':')}`,
      'NODE_COMPILE_CACHE=/compiled',
      ...variables,
    ]
    const user = [`--reuid=${uid}`, `--regid=${gid}`, '--clear-groups', '--no-new-privs']
    const script = [
      `umask 022; mount -t tmpfs -o mode=755 tmpfs ${quoted(root)}`,
      // Parents come before the mounts inside them.
      ...mounts.sort(([a], [b]) => a.length - b.length).map(([, each]) => each),
      ...(service.read_only === true ? [`mount -o remount,ro ${quoted(root)}`] : []),
      `exec ${quoted('chroot', root, 'setpriv', ...user, 'env', '-i', ...environment, ...command)}`,
    ]
    // `ip netns exec` also creates a mount namespace.
    return ['ip', 'netns', 'exec', this.namespaces.get(name)!, 'sh', '-ec', script.join('\n')]
  }
}
