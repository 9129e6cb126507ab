// The containers of Kafka, CouchDB and PostgreSQL. A server is added if the network file looks for it on the local machine or under a
// bare name such as `db`. Any other server exists already and is left alone.

import { isLoopbackAddress, parseAddress } from '@heddle/sdk/host'
import type { PluginReference } from '@heddle/sdk/types'
import { isPlugin, newService, PRIVATE_FOLDER, type Project, type Service } from './project.ts'

/** The versions on which the plugins are tested. */
const IMAGES = { kafka: 'apache/kafka:4.1.1', couchdb: 'couchdb:3.3', postgres: 'postgres:17' } as const
const USER = 'heddle'
/** Three brokers keep ordering while one is down. */
const BROKERS = ['kafka1', 'kafka2', 'kafka3']

interface Database {
  readonly url: (host: string) => string
  /** The variable from which the image takes the password. */
  readonly password: string
  readonly environment: Record<string, string>
  readonly data: string
  readonly probe: string[]
}

const DATABASES: Readonly<Record<'couchdb' | 'postgres', Database>> = {
  couchdb: {
    url: (host) => `http://${host}:5984`,
    password: 'COUCHDB_PASSWORD',
    environment: { COUCHDB_USER: USER },
    data: '/opt/couchdb/data',
    probe: ['curl', '--fail', '--silent', 'http://127.0.0.1:5984/_up'],
  },
  postgres: {
    url: (host) => `postgres://${host}:5432/${USER}`,
    password: 'POSTGRES_PASSWORD',
    environment: { POSTGRES_USER: USER, POSTGRES_DB: USER },
    data: '/var/lib/postgresql/data',
    // Over TCP, because the image initializes the database with a server that has only a Unix socket.
    probe: ['pg_isready', '--host=127.0.0.1', `--username=${USER}`],
  },
}

const isOwnHost = (host: string): boolean => isLoopbackAddress(host) || /^[\w-]+$/.test(host)

/** Gives each peer its own database server, with its own password and on a network that only the two share. */
export function addDatabases(project: Project): void {
  const { source, definition, services } = project
  const byPeer: Record<string, PluginReference<'stateDb'>> = {}
  for (const peer of project.peers) {
    const reference = source.stateDbByPeer[peer] ?? source.stateDb
    byPeer[peer] = reference
    const kind = (['couchdb', 'postgres'] as const).find((name) => isPlugin(reference, name))
    if (kind === undefined) continue
    const { url, tls: _, ...options } = reference.options
    const [, host = ''] = (typeof url === 'string' && /^\w+:\/\/(?:.*@)?\[?((?<=\[)[^\]]*|[^:/?]*)/.exec(url)) || []
    if (url !== undefined && !isOwnHost(host)) {
      project.notes.add(`${peer} uses the ${kind} server of the network file; for a container instead, set its url to localhost`)
      continue
    }
    const database = DATABASES[kind]
    const name = `${kind}.${peer}`
    const passwordFile = `./${PRIVATE_FOLDER}/secrets/${name}.env`
    project.passwords.set(passwordFile, database.password)
    services[name] = {
      ...server(IMAGES[kind], name, name, database.data),
      environment: database.environment,
      env_file: [passwordFile],
      healthcheck: { test: ['CMD', ...database.probe], interval: '5s', timeout: '5s', start_period: '60s' },
    }
    connect(services[peer]!, name, [name], 'service_healthy')
    services[peer]!.env_file = [passwordFile]
    // Only the peer and its server are on their network.
    const login = { url: database.url(name), username: USER, password: { env: database.password }, tls: false }
    byPeer[peer] = { use: reference.use, options: { ...options, ...login } }
  }
  if (project.passwords.size === 0) return
  // Every peer is listed, so that the credentials of a replaced server are in no container.
  delete definition.stateDb
  definition.stateDbByPeer = byPeer
}

/** Adds a Kafka cluster in KRaft mode, on a network that only the orderers share. It also replaces the embedded log. */
export function addKafka(project: Project): void {
  const { source, definition, services, orderers } = project
  if (!isPlugin(source.ordering, 'kafka') || orderers.length === 0) return
  const { brokers = [], tls: _, sasl: __, ...options } = source.ordering.options
  if (!(brokers as readonly string[]).every((each) => isOwnHost(parseAddress(each).host))) {
    project.notes.add('the orderers use the Kafka brokers of the network file; for containers instead, remove the option brokers')
    return
  }
  if (source.consortium)
    project.notes.add("only this organization's orderers reach these Kafka brokers; others need a shared cluster")
  const data = '/var/lib/kafka/data'
  for (const [index, name] of BROKERS.entries())
    services[name] = {
      ...server(IMAGES.kafka, name, 'kafka', data),
      environment: {
        KAFKA_NODE_ID: String(index + 1),
        KAFKA_PROCESS_ROLES: 'broker,controller',
        KAFKA_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
        KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://${name}:9092,CONTROLLER://${name}:9093`,
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
        KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
        KAFKA_CONTROLLER_QUORUM_VOTERS: BROKERS.map((each, i) => `${i + 1}@${each}:9093`).join(','),
        KAFKA_AUTO_CREATE_TOPICS_ENABLE: 'false',
        KAFKA_LOG_DIRS: data,
      },
    }
  for (const orderer of orderers) connect(services[orderer]!, 'kafka', BROKERS, 'service_started')
  definition.ordering = {
    use: source.ordering.use,
    options: { ...options, brokers: BROKERS.map((name) => `${name}:9092`), tls: false },
  }
}

function server(image: string, name: string, network: string, data: string): Service {
  return {
    ...newService(image, network, { restart: 'unless-stopped' }),
    volumes: [{ type: 'volume', source: name, target: data }],
  }
}

function connect(
  client: Service,
  network: string,
  servers: readonly string[],
  condition: 'service_started' | 'service_healthy',
): void {
  client.networks[network] = { aliases: [] }
  client.depends_on = Object.fromEntries(servers.map((name) => [name, { condition }]))
}
