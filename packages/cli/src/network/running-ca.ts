// `heddle dev` locks its data folder and keeps its CAs in memory, so `heddle ca` asks it to do the work. The explorer runs in the same
// process, and therefore knows a new user at once.

import type { Network } from '@heddle/sdk'
import type { StoredCa } from '@heddle/sdk/host'
import { hostOf } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { connectControl, serveControl } from '../network/control-socket.ts'

const METHODS = ['enroll', 'certify', 'renew', 'renewAuthority', 'revoke', 'revocationList', 'writeMsp'] as const
type Method = (typeof METHODS)[number]

/** What `heddle ca` uses of a CA. */
export type LocalCa = Pick<StoredCa, Method | 'name' | 'path' | 'members'> & {
  readonly authority: Pick<StoredCa['authority'], 'commonName' | 'certificate'>
}

interface Request {
  readonly organization: string
  /** Without one, the answer has the CA's other members. */
  readonly method?: Method
  readonly args?: readonly unknown[]
}

/** Serves the CAs of a network to commands, until the result is disposed of. */
export function serveCas(folder: string, network: Network): Promise<AsyncDisposable> {
  return serveControl(folder, async ({ organization, method, args = [] }: Request) => {
    const ca = await hostOf(network).storedCa(organization)
    if (method !== undefined) return Reflect.apply(ca[method], ca, args)
    const { commonName, certificate } = ca.authority
    const members = ca.members.map(({ name, role, certificate }) => ({ name, role, certificate }))
    return { name: ca.name, path: ca.path, authority: { commonName, certificate }, members }
  })
}

/**
 * Returns a CA of the `heddle dev` that runs on a data folder.
 *
 * @throws CommandError COMMAND_UNREACHABLE
 */
export async function runningCa(folder: string, organization: string): Promise<LocalCa> {
  const call = await connectControl<Request>(folder, '`heddle dev`')
  if (call === undefined) throw new CommandError('COMMAND_UNREACHABLE', `\`heddle dev\` no longer runs in ${folder}`, { folder })
  const lost = 'while it was running this command; see `heddle ca list` after its next start'
  const methods = METHODS.map((method) => [method, (...args: unknown[]) => call({ organization, method, args }, { lost })])
  return { ...((await call({ organization }, { lost })) as LocalCa), ...Object.fromEntries(methods) }
}
