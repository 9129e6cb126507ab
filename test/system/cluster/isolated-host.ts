import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { machine, tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { unpackDebianPackages } from '../support/install.ts'
import { type Spawn, unset } from './command.ts'

/** From a range that is reserved for documentation (RFC 5737). */
export const HOST_ADDRESS = '192.0.2.1'

const PROGRAMS = ['docker.io', 'containerd', 'runc', 'tini', 'containernetworking-plugins', 'iptables', 'conntrack']
const LIBRARIES = ['libxtables12', 'libmnl0', 'libnftnl11', 'libnfnetlink0', 'libnetfilter-conntrack3', 'libdevmapper1.02.1']
/** Each probe starts a program, which competes with the daemon that it waits for. */
const PROBE_INTERVAL_MS = 400
const LOG_TAIL_CHARS = 3_000

/** @throws Error unless this process can create an isolated host */
export function requireIsolation(): void {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    throw new Error(
      'these tests start container engines in namespaces: run them as root on Linux (Debian 12, with iproute2 and micromamba). ' +
        'Those for Kubernetes can use the cluster in HEDDLE_TEST_KUBE_CONTEXT instead',
    )
}

/**
 * Namespaces in which container engines can change firewall rules, mounts and kernel settings without affecting the machine. They reach no
 * other network. Everything in them ends with this process, even if it is killed with SIGKILL.
 */
export class IsolatedHost {
  /** It has the same path inside, and holds the host's `var/lib` and `var/log`. */
  readonly folder: string
  /** The root of the unpacked Debian packages. */
  readonly packages: string = unpackDebianPackages(...PROGRAMS, ...LIBRARIES)
  private readonly cgroup: string
  private readonly supervisor: ChildProcessWithoutNullStreams
  private readonly ended: Promise<{ status: unknown; stderr: string }>
  private readonly exitedDaemons: string[] = []
  private initPid: string | undefined

  /** @param programFolders are added to the PATH of the daemons */
  static async start(programFolders: readonly string[] = []): Promise<IsolatedHost> {
    requireIsolation()
    const host = new IsolatedHost(cgroupHierarchy(), programFolders)
    await host.setUp(() => host.awaitIsolation())
    return host
  }

  private constructor(hierarchy: string, programFolders: readonly string[]) {
    this.folder = mkdtempSync(join(tmpdir(), 'heddle-host-'))
    this.cgroup = join(hierarchy, basename(this.folder))
    const system = ['/usr/sbin', '/usr/bin', '/sbin', '/bin']
    const libraries = `lib/${machine()}-linux-gnu`
    // It is not a Child, which would be killed before it has cleaned up.
    this.supervisor = spawn('bash', ['--norc', join(import.meta.dirname, 'host-supervisor.sh'), this.folder, this.cgroup], {
      detached: true,
      env: {
        PATH: [...programFolders, ...system.map((path) => join(this.packages, path)), ...system].join(':'),
        LD_LIBRARY_PATH: `${this.packages}/usr/${libraries}:${this.packages}/${libraries}`,
        XTABLES_LIBDIR: `${this.packages}/usr/${libraries}/xtables`,
        HOME: this.folder,
        HOST_ADDRESS,
        HEDDLE_TEST_KEEP: process.env.HEDDLE_TEST_KEEP,
      },
    })
    // A write to a host that has ended fails; the end is what gets reported.
    this.supervisor.stdin.on('error', () => {})
    this.ended = Promise.all([once(this.supervisor, 'exit'), text(this.supervisor.stderr)]).then(([[status], stderr]) => {
      this.initPid = undefined
      return { status, stderr }
    })
  }

  /** Runs a task, and closes the host if it fails. */
  async setUp<T>(task: () => Promise<T>): Promise<T> {
    try {
      return await task()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Writes text, or an object as JSON, below the host's folder, and returns the path. */
  write(name: string, content: string | object): string {
    const path = join(this.folder, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
    return path
  }

  /** Sets the domains that the resolver of clients appends to a name. */
  setSearchDomains(...domains: string[]): void {
    this.write('resolv.conf', `nameserver ${HOST_ADDRESS}\nsearch ${domains.join(' ')}\n`)
  }

  /** Returns the path at which a client finds a file that exists only inside, such as a socket in `/run`. */
  pathOf(inside: string): string {
    return join(this.initProcess, 'root', inside)
  }

  /** Has process 1 start a daemon, so that it cannot run outside the namespaces. Each option becomes `--NAME=VALUE`. */
  startDaemon(program: string, options: Readonly<Record<string, string | number | boolean>>): void {
    const args = Object.entries(options).map(([name, value]) => `'--${name}=${String(value).replaceAll("'", "'\\''")}'`)
    this.supervisor.stdin.write(`{ ${program} ${args.join(' ')} &>/var/log/${program}.log; echo ${program}; } </dev/null &\n`)
  }

  /** Repeats a probe until it resolves. If a daemon exits, this rejects with the end of its log. */
  async waitUntil(what: string, probe: () => Promise<unknown>): Promise<void> {
    await eventually(what, async () => {
      await pause(PROBE_INTERVAL_MS)
      return this.exitedDaemons.length > 0 || probe()
    })
    const [daemon] = this.exitedDaemons
    if (daemon === undefined) return
    const log = readFileSync(join(this.folder, `var/log/${daemon}.log`), 'utf8')
    throw new Error(`${daemon} exited:\n${log.slice(-LOG_TAIL_CHARS)}`)
  }

  /**
   * The words before a client's command, which give it the host's network and resolver. It keeps the machine's files and process IDs, and
   * no step forks, so signals and IPC reach the client itself.
   */
  get clientPrefix(): [string, ...string[]] {
    const script = 'echo 0 >"$1"; mount --bind "$2" /etc/resolv.conf; shift 2; exec "$@"'
    const files = [join(this.cgroup, 'main/cgroup.procs'), join(this.folder, 'resolv.conf')]
    return ['nsenter', `--net=${this.initProcess}/ns/net`, 'unshare', '--mount', 'sh', '-ec', script, 'sh', ...files]
  }

  /** Returns a function that starts clients with these variables. A client is not isolated enough to be an engine. */
  clients(env: NodeJS.ProcessEnv = {}): Spawn {
    return (program, args, { user, ...options } = {}) => {
      const [command, ...prefix] = this.clientPrefix
      // Only root can enter a namespace, so the user changes afterward.
      const asUser = user === undefined ? [] : ['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, '--clear-groups']
      const words = [...prefix, ...asUser, program, ...args]
      return new Child(basename(program), command, words, { ...options, env: { ...unset(/_proxy$/i), ...env, ...options.env } })
    }
  }

  /** Kills the daemons, containers and clients, and removes their files. */
  async close(): Promise<void> {
    this.supervisor.stdin.end()
    const { status, stderr } = await this.ended
    if (status !== 0) throw new Error(`the supervisor of ${this.folder} failed:\n${stderr}`)
  }

  private get initProcess(): string {
    if (this.initPid === undefined) throw new Error('the isolated host has ended')
    return `/proc/${this.initPid}`
  }

  private async awaitIsolation(): Promise<void> {
    const lines = createInterface({ input: this.supervisor.stdout })
    await Promise.race([
      once(lines, 'line'),
      this.ended.then(({ stderr }) => Promise.reject(new Error(`the isolation failed, so nothing was started:\n${stderr}`))),
    ])
    lines.on('line', (daemon) => this.exitedDaemons.push(daemon))
    if (!existsSync(join(this.cgroup, 'cgroup.kill'))) throw new Error('these tests need Linux 5.14 or later')
    const pids = readFileSync(join(this.cgroup, 'cgroup.procs'), 'utf8').trim().split('\n')
    this.initPid = pids.find((pid) => /^NSpid:.*\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8')))
    // A cgroup that has processes cannot pass controllers on to the cgroups of containers.
    mkdirSync(join(this.cgroup, 'main'))
    for (const pid of pids) writeFileSync(join(this.cgroup, 'main/cgroup.procs'), pid)
  }
}

function cgroupHierarchy(): string {
  const path = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/self/mounts', 'utf8'))?.[1]
  if (path === undefined)
    throw new Error('these tests need a writable cgroup2 hierarchy, which a container has only if it is privileged')
  return path
}
