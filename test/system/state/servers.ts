import { chmodSync, chownSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom, systemClock } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { freePorts } from '@heddle/testkit'
import { Child } from '../../../packages/testkit/src/child.ts'
import { atExit } from '../support/at-exit.ts'
import { couchDbRelease, postgresPrograms } from '../support/install.ts'

const START_TIMEOUT_MS = 180_000
const POLL_INTERVAL_MS = 50
const USER = 'heddle'
const PASSWORD = 'test-password'
/** PostgreSQL refuses to run as root. */
const NOBODY = { uid: 65534, gid: 65534 }
/** The unit of CPU times in /proc on Linux. */
const CLOCK_TICK_MS = 10

/** A database server for tests. */
export interface TestServer {
  /** Includes the credentials of an administrator. */
  readonly url: string
  /** Absent for a server that the environment names. */
  readonly process?: ServerProcess
  /** The URL for TLS connections, if the server was started with a certificate. */
  readonly tlsUrl?: string
  stop(): Promise<void>
}

/** A PEM certificate for 127.0.0.1, and its key. */
export interface ServerCertificate {
  readonly certificate: string
  readonly key: string
}

const authority = CertificateAuthority.createRoot({ commonName: 'test' }, { clock: systemClock, random: seededRandom('test') })
const issued = authority.issueTls('database', ['127.0.0.1', 'database.example'])
/** A certificate for the servers, with that of the authority that issued it. */
export const SERVER_TLS = { certificate: issued.certificate, key: issued.privateKey!, ca: authority.chain[0]! }

/** A server on a loopback port, with its data in a temporary folder. It never outlives this process. */
class ServerProcess {
  private readonly launch: (started: (child: Child) => void) => Promise<void>
  private readonly crashSignal: NodeJS.Signals
  private child: Child | undefined

  constructor(launch: (started: (child: Child) => void) => Promise<void>, crashSignal: NodeJS.Signals) {
    this.launch = launch
    this.crashSignal = crashSignal
  }

  /** Resolves when the server accepts requests. */
  start(): Promise<void> {
    return this.launch((child) => {
      this.child = child
    })
  }

  /** Ends the server without letting it write anything. */
  async kill(): Promise<void> {
    await this.child?.stop(this.crashSignal)
  }

  /** Returns the CPU time of the server and its child processes, in milliseconds. It needs Linux. */
  cpuMs(pid = this.child!.pid!): number {
    const read = (file: string): string[] => {
      try {
        return readFileSync(`/proc/${pid}/${file}`, 'utf8')
          .replace(/^.*\) /, '')
          .split(' ')
          .filter(Boolean)
      } catch {
        // The process has just exited, and its parent now accounts for its time.
        return []
      }
    }
    // utime, stime, cutime and cstime; see proc_pid_stat(5).
    const ticks = read('stat')
      .slice(11, 15)
      .reduce((sum, each) => sum + Number(each), 0)
    return read(`task/${pid}/children`).reduce((sum, child) => sum + this.cpuMs(Number(child)), ticks * CLOCK_TICK_MS)
  }
}

/** Starts Apache CouchDB, unless HEDDLE_TEST_COUCHDB_URL names a server. */
export async function startCouchDb(tls?: ServerCertificate): Promise<TestServer> {
  const given = process.env.HEDDLE_TEST_COUCHDB_URL
  if (given) return { url: given, stop: async () => {} }
  const release = couchDbRelease()
  const { folder, write } = dataFolder('couchdb')
  const [port, tlsPort] = await freePorts(2)
  const settings = [
    `[couchdb]\nsingle_node = true\nfile_compression = none\ndatabase_dir = ${folder}\nview_index_dir = ${folder}`,
    `[chttpd]\nbind_address = 127.0.0.1\nport = ${port}`,
    `[admins]\n${USER} = ${PASSWORD}`,
    '[cluster]\nn = 1\nq = 1',
    '[log]\nlevel = error',
    tls === undefined
      ? ''
      : `[ssl]\nenable = true\nport = ${tlsPort}\ncert_file = ${write('cert.pem', tls.certificate)}\nkey_file = ${write('key.pem', tls.key)}`,
  ]
  const env = {
    // Erlang's schedulers spin while they wait, which takes CPU time from the nodes.
    COUCHDB_ARGS_FILE: write('vm.args', '+Bd -noinput +S 1 +sbwt none +sbwtdcpu none +sbwtdio none\n'),
    COUCHDB_INI_FILES: `${release}/etc/default.ini ${write('local.ini', `${settings.join('\n')}\n`)}`,
    ERL_CRASH_DUMP_SECONDS: '0',
  }
  const server = new ServerProcess(async (started) => {
    const child = new Child('CouchDB', join(release, 'bin/couchdb'), [], { env })
    started(child)
    const deadline = performance.now() + START_TIMEOUT_MS
    const isUp = () => fetch(`http://127.0.0.1:${port}/_up`).then(async (response) => (await response.text()).includes('"ok"'))
    while (!(await isUp().catch(() => false))) {
      if (!child.isRunning || performance.now() > deadline) throw new Error(`CouchDB did not start:\n${child.stderr}`)
      await sleep(POLL_INTERVAL_MS)
    }
  }, 'SIGKILL')
  const address = `${USER}:${PASSWORD}@127.0.0.1`
  return run(server, folder, `http://${address}:${port}`, tls && `https://${address}:${tlsPort}`)
}

/** Starts PostgreSQL, unless HEDDLE_TEST_POSTGRES_URL names a server. */
export async function startPostgres(tls?: ServerCertificate): Promise<TestServer> {
  const given = process.env.HEDDLE_TEST_POSTGRES_URL
  if (given) return { url: given, stop: async () => {} }
  const programs = postgresPrograms()
  const user = process.getuid?.() === 0 ? NOBODY : undefined
  const { folder, write } = dataFolder('postgres', user)
  const data = join(folder, 'data')
  const options = { user, cwd: folder, env: { LC_ALL: 'C' } }
  const login = ['-U', USER, '-A', 'scram-sha-256', '--pwfile', write('password', PASSWORD)]
  await new Child('initdb', join(programs, 'initdb'), ['-D', data, '-E', 'UTF8', '--no-locale', '-N', ...login], options).output()
  const [port] = await freePorts(1)
  const settings = {
    port,
    listen_addresses: '127.0.0.1',
    unix_socket_directories: '',
    // Other kinds of shared memory outlive a killed server.
    dynamic_shared_memory_type: 'mmap',
    ...(tls && { ssl: 'on', ssl_cert_file: write('cert.pem', tls.certificate), ssl_key_file: write('key.pem', tls.key) }),
  }
  const args = ['-D', data, ...Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`])]
  // SIGQUIT ends all processes of the server at once and without a checkpoint, so that the next start recovers from a crash.
  const server = new ServerProcess(async (started) => {
    const child = new Child('PostgreSQL', join(programs, 'postgres'), args, { ...options, stderr: 'lines' })
    started(child)
    await child.waitForLine((line) => line.includes('ready to accept connections'), START_TIMEOUT_MS)
  }, 'SIGQUIT')
  const url = `postgres://${USER}:${PASSWORD}@127.0.0.1:${port}/postgres`
  return run(server, folder, url, tls && url)
}

async function run(server: ServerProcess, folder: string, url: string, tlsUrl: string | undefined): Promise<TestServer> {
  const stop = async (): Promise<void> => {
    await server.kill()
    remove(folder)
  }
  try {
    await server.start()
  } catch (error) {
    await stop()
    throw error
  }
  return { url, process: server, stop, ...(tlsUrl !== undefined && { tlsUrl }) }
}

/** Creates a folder that is removed at exit. `write` adds a file that only the owner can read, and returns its path. */
function dataFolder(name: string, owner?: typeof NOBODY): { folder: string; write(file: string, text: string): string } {
  const folder = mkdtempSync(join(tmpdir(), `heddle-${name}-`))
  atExit(() => remove(folder))
  if (owner !== undefined) chownSync(folder, owner.uid, owner.gid)
  const write = (file: string, text: string): string => {
    const path = join(folder, file)
    writeFileSync(path, text)
    chmodSync(path, 0o600)
    if (owner !== undefined) chownSync(path, owner.uid, owner.gid)
    return path
  }
  return { folder, write }
}

function remove(folder: string): void {
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
}
