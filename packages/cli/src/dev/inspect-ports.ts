import { mkdir, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { dirname } from 'node:path'
import process from 'node:process'
import { CommandError } from '../errors.ts'
import type { InspectSetup } from './inspect-preload.ts'

const DEFAULT_PORT = 9229
/** Bounds the wait for the previous build's processes to release their ports. A process at a breakpoint never does. */
const [ATTEMPTS, RETRY_DELAY_MS] = [40, 50]

/**
 * Assigns consecutive ports to the organizations' peers.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_PORT_TAKEN
 */
export async function inspectPorts(given: string | true, mspIds: readonly string[]): Promise<InspectSetup['ports']> {
  const first = given === true ? DEFAULT_PORT : Number(given)
  if (!Number.isInteger(first) || first < 1 || first + mspIds.length > 65536)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--inspect ${given}: expected a port number`)
  const ports = Object.fromEntries(mspIds.map((mspId, i) => [mspId, first + i]))
  for (const port of Object.values(ports))
    if (!(await isFree(port)))
      throw new CommandError('COMMAND_PORT_TAKEN', `port ${port} is in use; choose another with --inspect PORT`, { port })
  return ports
}

/** Returns the environment variables that make the chaincode's processes open their ports. */
export async function inspectEnvironment(setup: InspectSetup): Promise<Record<string, string>> {
  await mkdir(dirname(setup.releaseFile), { recursive: true, mode: 0o700 })
  await writeFile(setup.releaseFile, '')
  const preload = new URL(import.meta.url.endsWith('.ts') ? './inspect-preload.ts' : './inspect-preload.js', import.meta.url)
  return { HEDDLE_INSPECT: JSON.stringify(setup), NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${preload.href}` }
}

/** Makes the processes of an earlier build close their debugger connections, and waits until the ports are free. */
export async function releasePorts({ ports, releaseFile }: InspectSetup): Promise<void> {
  await writeFile(releaseFile, 'release')
  for (const port of Object.values(ports))
    for (let i = 0; i < ATTEMPTS && !(await isFree(port)); i++)
      await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS))
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.on('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
