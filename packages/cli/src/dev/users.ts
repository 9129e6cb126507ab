import { findOrganization } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { testOrganization } from './test-network.ts'

/** A client that `heddle dev` enrolls at startup. */
export interface DevUser {
  /** The name of the organization, such as org1.example.com. */
  readonly organization: string
  readonly name: string
  readonly attributes: Readonly<Record<string, string>>
}

/**
 * Parses a value of `--user`: `[ORGANIZATION/]NAME[:ATTRIBUTE=VALUE,...]`.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function devUser(given: string, mspIds: readonly string[]): DevUser {
  const bad = (expected: string) => new CommandError('COMMAND_BAD_ARGUMENT', `--user ${given}: expected ${expected}`)
  const [, wanted, name, list] = /^(?:([^/:]+)\/)?([^/:=]+)(?::([^,=]+=.*))?$/.exec(given) ?? []
  if (name === undefined) throw bad('[ORGANIZATION/]NAME[:ATTRIBUTE=VALUE,...], such as Org2/ann:role=auditor')
  const all = mspIds.map((mspId, i) => ({ name: testOrganization(i + 1, mspId).domain, mspId }))
  const organization = wanted === undefined ? all[0] : findOrganization(all, wanted)
  if (organization === undefined) throw bad(`one of the organizations ${mspIds.join(', ')}`)
  // A comma is part of a value unless another attribute follows it.
  const pairs = (list?.split(/,(?=[^,=]+=)/) ?? []).map((each) => each.split(/=(.*)/, 2))
  return { organization: organization.name, name, attributes: Object.fromEntries(pairs) }
}
