import { join } from 'node:path'
import { type Command, command } from './command.ts'
import type { IsolatedHost } from './isolated-host.ts'

export const CONTAINERD_SOCKET = '/run/containerd/containerd.sock'

/** Starts containerd with settings in TOML, and returns its client, `ctr`. */
export async function startContainerd(host: IsolatedHost, settings: string): Promise<Command> {
  host.startDaemon('containerd', { config: host.write('containerd.toml', `version = 2\n${settings}\n`) })
  const ctr = command(host.clients(), join(host.packages, 'usr/bin/ctr'), `--address=${host.pathOf(CONTAINERD_SOCKET)}`)
  await host.waitUntil('containerd answers', () => ctr(['version']))
  return ctr
}
