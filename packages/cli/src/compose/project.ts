import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, isAbsolute, posix, relative, resolve, sep } from 'node:path'
import type { NetworkConfig, NetworkDefinition } from '@heddle/sdk'
import type { PluginReference } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'

/** The folder of the network file inside a container. */
export const WORKING_FOLDER = '/srv/heddle/network'

/** What the Compose project keeps beside the network file, apart from its two YAML files. */
export const PRIVATE_FOLDER = 'compose'

/** The parts of a Compose service that are generated. See the Compose specification. */
export interface Service {
  image: string
  command?: string[]
  user?: string
  working_dir?: string
  init?: boolean
  read_only?: boolean
  cap_drop?: string[]
  security_opt?: string[]
  restart?: string
  stop_grace_period?: string
  /** Null passes on the variable of the shell or of `.env`. */
  environment: Record<string, string | null>
  env_file?: string[]
  tmpfs?: string[]
  volumes: Volume[]
  ports: string[]
  extra_hosts: string[]
  networks: Record<string, { aliases: string[] }>
  depends_on?: Record<string, { condition: 'service_started' | 'service_healthy' }>
  healthcheck?: { test?: string[]; interval?: string; timeout?: string; start_period?: string; disable?: true }
}

interface Volume {
  readonly type: 'bind' | 'volume'
  readonly source: string
  readonly target: string
  readonly read_only?: true
}

/** Returns a service on one network. Empty lists are left out of the file. */
export function newService(image: string, network: string, settings: Partial<Service>): Service {
  return {
    image,
    ...settings,
    environment: { ...settings.environment },
    volumes: [],
    ports: [],
    extra_hosts: [],
    networks: { [network]: { aliases: [] } },
  }
}

type Editable<T> = { -readonly [K in keyof T]: T[K] }

/** A Compose project under construction, with the network file that its containers read. */
export class Project {
  readonly services: Record<string, Service> = {}
  /** The network file of the containers. It starts as a copy of the source and lies in the same folder, so that paths keep their meaning. */
  readonly definition: Editable<NetworkDefinition>
  /** The files with generated passwords, by path: the variable that each one sets. */
  readonly passwords = new Map<string, string>()
  /** What the operator should know or do. */
  readonly notes = new Set<string>()
  readonly source: NetworkConfig
  /** The absolute path of the folder of the network file and the Compose file. */
  readonly folder: string

  constructor(file: string, definition: NetworkDefinition, source: NetworkConfig) {
    this.folder = dirname(resolve(file))
    this.definition = structuredClone(definition)
    this.source = source
  }

  get peers(): readonly string[] {
    return this.source.organizations.flatMap(({ peers }) => peers)
  }

  /** Includes the orderers that a migration retires. */
  get orderers(): readonly string[] {
    const { orderers, previousOrdering } = this.source
    return [...new Set([...orderers, ...(previousOrdering?.orderers ?? [])].flatMap(({ nodes }) => nodes))]
  }

  /** Returns where a path of the network file, relative or absolute, is inside a container. */
  target(path: string): string {
    return posix.resolve(WORKING_FOLDER, path.split(sep).join('/'))
  }

  /** Mounts a path of the network file at the place where a container's process looks for it. */
  mount(service: string, path: string, access: 'read' | 'write', target = this.target(path)): void {
    const { volumes } = this.services[service]!
    if (volumes.some((each) => each.target === target)) return
    const source = isAbsolute(path) ? path : `./${relative(this.folder, resolve(this.folder, path)).split(sep).join('/')}`
    volumes.push({ type: 'bind', source, target, ...(access === 'read' ? { read_only: true } : {}) })
  }
}

/** Returns whether a plugin reference names one of Heddle's own plugins, by its short name or its package. */
export function isPlugin({ use }: PluginReference, name: string): boolean {
  return typeof use === 'string' && use.replace(/^@heddle\/(consensus-|statedb-)?/, '') === name
}

/** @throws CommandError COMMAND_FILE_EXISTS if a file exists and does not start with the marker */
export async function checkOverwrite(paths: readonly string[], marker: string): Promise<void> {
  for (const path of paths)
    if (existsSync(path) && !(await readFile(path, 'utf8')).startsWith(marker))
      throw new CommandError('COMMAND_FILE_EXISTS', `${path} exists and was not written by this command`, { path })
}
