import { join } from 'node:path'
import { command, type Spawn, unset } from './command.ts'
import { CONTAINERD_SOCKET, startContainerd } from './containerd.ts'
import { IsolatedHost } from './isolated-host.ts'

export interface DockerEngine extends AsyncDisposable {
  /** A folder that is removed with the engine. Containers can mount what is in it. */
  readonly folder: string
  /** Starts a process that reaches the published ports, and whose Docker clients use this engine. */
  readonly spawn: Spawn
  /** Runs `docker`, and resolves with its trimmed output. */
  docker(...args: string[]): Promise<string>
}

/** Starts a Docker engine without images, on an isolated host. */
export async function startDockerEngine(): Promise<DockerEngine> {
  const host = await IsolatedHost.start()
  return host.setUp(async () => {
    await startContainerd(host, 'disabled_plugins = ["io.containerd.grpc.v1.cri"]')
    host.startDaemon('dockerd', {
      // The machine's own file could name the data folder of another engine.
      'config-file': host.write('daemon.json', {}),
      containerd: CONTAINERD_SOCKET,
      'init-path': join(host.packages, 'usr/bin/tini-static'),
    })
    const spawn = host.clients({
      ...unset(/^(DOCKER|COMPOSE)_/),
      DOCKER_HOST: `unix://${host.pathOf('/run/docker.sock')}`,
      DOCKER_CONFIG: join(host.folder, 'docker-client'),
      PATH: `${join(host.packages, 'usr/bin')}:${process.env.PATH}`,
    })
    const docker = command(spawn, 'docker')
    await host.waitUntil('Docker answers', () => docker(['version']))
    return {
      folder: host.folder,
      spawn,
      docker: async (...args) => (await docker(args)).trim(),
      [Symbol.asyncDispose]: () => host.close(),
    }
  })
}
